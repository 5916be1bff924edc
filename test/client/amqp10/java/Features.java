import jakarta.jms.*;
import jakarta.jms.Queue;
import java.util.*;
import org.apache.qpid.jms.JmsConnectionFactory;

/** Uses JMS through three peers, whose URLs are the arguments. Prints one line for each feature. */
public class Features {
  static final long WAIT = 30_000;
  static String[] urls;

  static JMSContext on(int peer, int mode, String clientId) {
    JMSContext context = new JmsConnectionFactory(urls[peer]).createContext(mode);
    if (clientId != null) context.setClientID(clientId);
    return context;
  }

  static JMSContext on(int peer) {
    return on(peer, JMSContext.AUTO_ACKNOWLEDGE, null);
  }

  static String text(JMSConsumer consumer) {
    return consumer.receiveBody(String.class, WAIT);
  }

  static void print(String feature, Object... values) {
    System.out.println(feature + ": " + Arrays.deepToString(values));
  }

  static String refusalOf(Runnable act) {
    try {
      act.run();
      return "accepted";
    } catch (JMSRuntimeException error) {
      return error.getClass().getSimpleName();
    }
  }

  public static void main(String[] args) throws Exception {
    urls = args;
    try (JMSContext sender = on(0); JMSContext receiver = on(1)) {
      bodies(sender, receiver);
      properties(sender, receiver);
      transactions(sender, receiver);
      browsing(sender, receiver);
      requests(sender, receiver);
      subscriptions(sender, receiver);
      recovery(sender, receiver);
    }
    // The connection that was refused leaves a thread behind.
    System.exit(0);
  }

  static void bodies(JMSContext sender, JMSContext receiver) throws Exception {
    Queue queue = sender.createQueue("bodies");
    StreamMessage stream = sender.createStreamMessage();
    stream.writeChar('c');
    sender.createProducer().send(queue, "text").send(queue, new byte[3_000_000]).send(queue, stream)
        .send(queue, Map.<String, Object>of("n", (short) 5)).send(queue, (java.io.Serializable) new Date(7))
        .send(queue, sender.createTextMessage());
    try (JMSConsumer from = receiver.createConsumer(queue)) {
      print("bodies", text(from), from.receiveBody(byte[].class, WAIT).length,
          ((StreamMessage) from.receive(WAIT)).readObject(), ((MapMessage) from.receive(WAIT)).getShort("n"),
          from.receiveBody(Date.class, WAIT).getTime(), ((TextMessage) from.receive(WAIT)).getText());
    }
  }

  static void properties(JMSContext sender, JMSContext receiver) throws Exception {
    Queue queue = sender.createQueue("properties");
    for (Object n : List.of("9007199254740993", 9007199254740992L, 9007199254740993L))
      sender.createProducer().setProperty("n", n).setPriority(7).setJMSType("order").send(queue, "");
    try (JMSConsumer from = receiver.createConsumer(queue, "n = 9007199254740993 AND JMSType = 'order'")) {
      Message message = from.receive(WAIT);
      Object n = message.getObjectProperty("n");
      print("selector", n, n.getClass().getSimpleName(), message.getJMSPriority(), from.receiveNoWait());
    }
    Queue later = sender.createQueue("later");
    sender.createProducer().setDeliveryDelay(600_000).send(later, "much later").setDeliveryDelay(50).send(later, "later");
    try (JMSConsumer from = receiver.createConsumer(later)) {
      print("delay", text(from), from.receiveNoWait());
    }
  }

  static void transactions(JMSContext sender, JMSContext receiver) throws Exception {
    Queue jobs = sender.createQueue("jobs"), results = sender.createQueue("results");
    sender.createProducer().send(jobs, "job");
    try (JMSContext worker = on(2, JMSContext.SESSION_TRANSACTED, null)) {
      JMSConsumer from = worker.createConsumer(jobs);
      worker.createProducer().send(results, "rolled back " + text(from));
      worker.rollback();
      Message again = from.receive(WAIT);
      worker.createProducer().send(results, "committed " + again.getIntProperty("JMSXDeliveryCount"));
      worker.commit();
    }
    try (JMSConsumer done = receiver.createConsumer(results); JMSConsumer left = receiver.createConsumer(jobs)) {
      print("transactions", text(done), done.receiveNoWait(), left.receiveNoWait());
    }
  }

  static void browsing(JMSContext sender, JMSContext receiver) throws Exception {
    Queue queue = sender.createQueue("browsed");
    sender.createProducer().send(queue, "a").send(queue, "b");
    List<Object> seen = new ArrayList<>();
    try (QueueBrowser browser = receiver.createBrowser(queue)) {
      for (Enumeration<?> all = browser.getEnumeration(); all.hasMoreElements(); )
        seen.add(((TextMessage) all.nextElement()).getText());
    }
    // Each consumer prefetches both messages. The one that it never saw must not count as redelivered.
    for (int count = 0; count < 2; count++)
      try (JMSConsumer from = receiver.createConsumer(queue)) {
        seen.add(from.receive(WAIT).getJMSRedelivered());
      }
    print("browser", seen.toArray());
  }

  static void requests(JMSContext sender, JMSContext receiver) throws Exception {
    Queue queue = sender.createQueue("requests");
    TemporaryQueue answers = sender.createTemporaryQueue();
    TemporaryTopic news = sender.createTemporaryTopic();
    for (Destination replyTo : List.of(answers, news))
      try (JMSConsumer from = receiver.createConsumer(queue); JMSConsumer back = sender.createConsumer(replyTo)) {
        sender.createProducer().setJMSReplyTo(replyTo).send(queue, "request");
        receiver.createProducer().send(from.receive(WAIT).getJMSReplyTo(), "answer");
        print("request", text(back));
      }
    answers.delete();
    news.delete();
  }

  static void subscriptions(JMSContext sender, JMSContext receiver) throws Exception {
    Topic topic = sender.createTopic("prices");
    try (JMSContext away = on(1, JMSContext.AUTO_ACKNOWLEDGE, "shop")) {
      away.createDurableConsumer(topic, "all");
      try (JMSContext twin = on(2)) {
        print("client id", refusalOf(() -> twin.setClientID("shop")));
      }
    }
    try (JMSContext first = on(1); JMSContext second = on(2);
        JMSContext back = on(2, JMSContext.AUTO_ACKNOWLEDGE, "shop")) {
      var shared = new java.util.concurrent.LinkedBlockingQueue<Message>();
      receiver.createSharedDurableConsumer(topic, "kept").close();
      for (JMSContext context : List.of(first, second))
        context.createSharedConsumer(topic, "live").setMessageListener(shared::add);
      sender.createProducer().send(topic, "3").send(topic, "4");
      var once = new TreeSet<>(List.of(shared.take().getBody(String.class), shared.take().getBody(String.class)));
      try (JMSConsumer durable = back.createDurableConsumer(topic, "all");
          JMSContext third = on(0); JMSConsumer kept = third.createSharedDurableConsumer(topic, "kept")) {
        print("subscriptions", text(durable), text(durable), text(kept), text(kept), once, shared.size());
      }
      back.unsubscribe("all");
      receiver.unsubscribe("kept");
      print("unsubscribed", refusalOf(() -> back.unsubscribe("all")));
    }
  }

  static void recovery(JMSContext sender, JMSContext receiver) throws Exception {
    Queue queue = sender.createQueue("unacknowledged");
    sender.createProducer().send(queue, "a");
    try (JMSContext forgetful = on(2, JMSContext.CLIENT_ACKNOWLEDGE, null)) {
      forgetful.createConsumer(queue).receive(WAIT);
    }
    try (JMSConsumer from = receiver.createConsumer(queue)) {
      print("redelivered", from.receive(WAIT).getJMSRedelivered());
    }
  }
}
