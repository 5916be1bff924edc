import jakarta.jms.*;
import java.util.*;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.*;
import org.apache.activemq.ActiveMQConnectionFactory;

/**
 * Sends numbers to a queue, moves them to a second queue in transactions, and receives them there, while the test kills
 * peers. Prints its progress. When the input ends, it stops sending, waits for all numbers, and prints the result.
 */
public class Failover {
  interface Step { void run() throws Exception; }

  static Session session(String url, int mode) throws JMSException {
    var factory = new ActiveMQConnectionFactory(url);
    factory.getRedeliveryPolicy().setMaximumRedeliveries(-1);
    factory.getRedeliveryPolicy().setInitialRedeliveryDelay(0);
    factory.getRedeliveryPolicy().setRedeliveryDelay(0);
    var connection = factory.createConnection();
    connection.start();
    return connection.createSession(mode == Session.SESSION_TRANSACTED, mode);
  }

  static void repeat(Step step) {
    new Thread(() -> {
      while (true)
        try {
          step.run();
        } catch (Exception error) {
          System.err.println(error);
        }
    }).start();
  }

  public static void main(String[] args) throws Exception {
    // The repeating threads would keep the program alive after a failure.
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      System.exit(1);
    });
    int backlogMax = Integer.parseInt(args[0]);
    var urls = Arrays.copyOfRange(args, 1, args.length);
    var url = "failover:(" + String.join(",", urls) + ")?randomize=false&maxReconnectDelay=500";
    var sending = session(url, Session.AUTO_ACKNOWLEDGE);
    var moving = session(url, Session.SESSION_TRANSACTED);
    var receiving = session(url, Session.AUTO_ACKNOWLEDGE);
    var producer = sending.createProducer(sending.createQueue("in"));
    var input = moving.createConsumer(moving.createQueue("in"));
    var output = moving.createProducer(moving.createQueue("out"));
    var results = receiving.createConsumer(receiving.createQueue("out"));
    var replies = sending.createTemporaryQueue();
    var replied = sending.createConsumer(replies);
    var accepted = Collections.synchronizedSet(new HashSet<String>());
    var received = new CopyOnWriteArrayList<String>();
    var isSending = new AtomicBoolean(true);
    var next = new AtomicInteger();
    repeat(() -> {
      Thread.sleep(20);
      synchronized (isSending) {
        if (!isSending.get() || accepted.size() - received.size() >= backlogMax) return;
        var text = "" + next.incrementAndGet();
        producer.send(sending.createTextMessage(text));
        accepted.add(text);
      }
    });
    repeat(() -> {
      output.send(moving.createTextMessage(((TextMessage) input.receive()).getText()));
      moving.commit();
    });
    repeat(() -> {
      received.add(((TextMessage) results.receive()).getText());
      System.out.println("received");
    });
    System.in.readAllBytes();
    synchronized (isSending) {
      isSending.set(false);
    }
    for (int left = 1_200; left > 0 && !new HashSet<>(received).containsAll(accepted); left--) Thread.sleep(100);
    var distinct = new HashSet<>(received);
    int twice = received.size() - distinct.size();
    accepted.removeAll(distinct);
    sending.createProducer(replies).send(sending.createTextMessage("works"));
    System.out.println("temporary queue " + ((TextMessage) replied.receive(60_000)).getText());
    System.out.println("lost " + accepted + ", twice " + twice);
    System.exit(0);
  }
}
