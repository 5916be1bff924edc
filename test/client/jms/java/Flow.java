import jakarta.jms.*;
import java.io.FileInputStream;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.*;
import java.util.concurrent.*;
import javax.net.ssl.TrustManagerFactory;
import javax.transaction.xa.*;
import org.apache.activemq.ActiveMQSslConnectionFactory;
import org.apache.activemq.ActiveMQXASslConnectionFactory;

/**
 * Uses ActiveMQ's client over TLS, with one connection to each of three peers, and prints what it sees. The arguments
 * are the certificate to trust and the three URLs.
 */
public class Flow {
  static final long WAIT_MS = 60_000;
  static TrustManagerFactory trust;

  static Connection connect(String url, String password) throws Exception {
    var factory = new ActiveMQSslConnectionFactory(url);
    factory.setKeyAndTrustManagers(null, trust.getTrustManagers(), null);
    factory.getRedeliveryPolicy().setInitialRedeliveryDelay(0);
    factory.getRedeliveryPolicy().setRedeliveryDelay(0);
    factory.setProducerWindowSize(4_096);
    return factory.createConnection("app", password);
  }

  static Session session(String url, int mode) throws Exception {
    var connection = connect(url, "secret");
    connection.start();
    return connection.createSession(mode == Session.SESSION_TRANSACTED, mode);
  }

  static String text(MessageConsumer consumer) throws JMSException {
    return ((TextMessage) consumer.receive(WAIT_MS)).getText();
  }

  static void refusal(String what, Callable<?> step) {
    try {
      System.out.println(what + ": accepted " + step.call());
    } catch (Exception error) {
      System.out.println(what + ": " + error.getClass().getSimpleName());
    }
  }

  public static void main(String[] args) throws Exception {
    var store = KeyStore.getInstance("PKCS12");
    store.load(null, null);
    var certificate = CertificateFactory.getInstance("X.509").generateCertificate(new FileInputStream(args[0]));
    store.setCertificateEntry("peer", certificate);
    trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
    trust.init(store);
    var a = session(args[1], Session.AUTO_ACKNOWLEDGE);
    var b = session(args[2], Session.SESSION_TRANSACTED);
    // The oldest version of the protocol that a peer accepts.
    var c = session(args[3] + "?wireFormat.version=9", Session.AUTO_ACKNOWLEDGE);
    var producer = a.createProducer(null);

    refusal("wrong password", () -> connect(args[1], "wrong").createSession(false, Session.AUTO_ACKNOWLEDGE));
    refusal("no rights", () -> a.createConsumer(a.createQueue("private")));

    var orders = a.createQueue("app.orders");
    for (int amount : new int[] {50, 500}) {
      var order = a.createMapMessage();
      order.setString("item", "grapes \ud83c\udf47");
      order.setIntProperty("amount", amount);
      order.setObjectProperty("tags", List.of("a", 'b', 3L));
      producer.send(orders, order);
    }
    var large = (MapMessage) c.createConsumer(orders, "amount > 100").receive(WAIT_MS);
    System.out.println("selected: " + large.getObjectProperty("amount") + " " + large.getObjectProperty("tags") + " "
        + large.getMapNames().nextElement());
    var small = (Message) c.createBrowser(orders, "amount < 100").getEnumeration().nextElement();
    System.out.println("browsed: " + small.getIntProperty("amount"));

    var worker = b.createConsumer(orders);
    for (int attempt = 1; attempt <= 7; attempt++) {
      if (worker.receive(WAIT_MS).getIntProperty("JMSXDeliveryCount") != attempt) throw new AssertionError(attempt);
      b.createProducer(b.createQueue("app.results")).send(b.createTextMessage("rolled back"));
      b.rollback();
    }
    var dead = c.createConsumer(c.createQueue("ActiveMQ.DLQ")).receive(WAIT_MS);
    System.out.println("dead: " + dead.getIntProperty("amount"));
    b.createProducer(b.createQueue("app.results")).send(b.createTextMessage("committed"));
    b.commit();
    System.out.println("result: " + text(c.createConsumer(c.createQueue("app.results"))));

    var subscriber = c.createConsumer(c.createTopic("app.prices.*"));
    for (int n = 0; n < 100; n++)
      producer.send(a.createTopic("app.prices.eu"), a.createTextMessage("" + n), DeliveryMode.NON_PERSISTENT, 4, 0);
    for (int n = 0; n < 100; n++) if (!text(subscriber).equals("" + n)) throw new AssertionError(n);
    System.out.println("topic: 100 in order");

    for (int round = 0; round < 2; round++)
      try (var connection = connect(args[2 + round], "secret")) {
        connection.setClientID("app");
        connection.start();
        var durable = connection.createSession(false, 1).createDurableSubscriber(a.createTopic("app.news"), "news");
        if (round == 1) System.out.println("durable: " + text(durable));
        durable.close();
        producer.send(a.createTopic("app.news"), a.createTextMessage("kept"));
      }

    var server = session(args[3], Session.AUTO_ACKNOWLEDGE);
    server.createConsumer(a.createQueue("app.requests")).setMessageListener(request -> {
      try {
        server.createProducer(request.getJMSReplyTo()).send(server.createTextMessage("pong"));
      } catch (JMSException error) {
        throw new RuntimeException(error);
      }
    });
    var requestor = new QueueRequestor((QueueSession) a, a.createQueue("app.requests"));
    System.out.println("reply: " + ((TextMessage) requestor.request(a.createTextMessage("ping"))).getText());

    var xa = new ActiveMQXASslConnectionFactory(args[1]);
    xa.setKeyAndTrustManagers(null, trust.getTrustManagers(), null);
    try {
      xa.createXAConnection("app", "secret").createXASession().getXAResource().recover(XAResource.TMSTARTRSCAN);
    } catch (XAException error) {
      System.out.println("XA: " + error.getCause().getMessage());
    }
    System.exit(0);
  }
}
