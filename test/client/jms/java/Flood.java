import jakarta.jms.*;
import java.util.*;
import java.util.concurrent.*;
import org.apache.activemq.*;

/** Sends to a queue for a minute with 5,000 messages in flight, and only then receives. The argument is the peer's URL. */
public class Flood {
  public static void main(String[] url) throws Exception {
    Set<Integer> confirmed = ConcurrentHashMap.newKeySet();
    var room = new Semaphore(5_000);
    var sending = sessionAt(url[0]);
    var producer = (ActiveMQMessageProducer) sending.createProducer(sending.createQueue("flood"));
    long end = System.currentTimeMillis() + 60_000;
    var sender = Executors.newSingleThreadExecutor().submit(() -> {
      var body = new byte[1_000];
      for (int id = 0; System.currentTimeMillis() < end; id++) {
        int own = id;
        ThreadLocalRandom.current().nextBytes(body);
        var message = sending.createBytesMessage();
        message.writeInt(id);
        message.writeBytes(body);
        room.acquire();
        producer.send(message, new AsyncCallback() {
          public void onSuccess() {
            confirmed.add(own);
            room.release();
          }

          public void onException(JMSException error) {
            room.release();
          }
        });
      }
      room.acquire(5_000);
      return null;
    });
    Thread.sleep(60_000);
    System.out.println("confirmed " + confirmed.size());

    var receiving = sessionAt(url[0]);
    var consumer = receiving.createConsumer(receiving.createQueue("flood"));
    var received = new HashSet<Integer>();
    for (int idle = 0; idle < 60 && !(idle > 0 && sender.isDone() && received.containsAll(confirmed)); ) {
      var message = (BytesMessage) consumer.receive(1_000);
      idle = message == null ? idle + 1 : 0;
      if (message != null) received.add(message.readInt());
    }
    sender.get(1, TimeUnit.SECONDS);
    confirmed.removeAll(received);
    System.out.println("missing " + confirmed.size());
    System.exit(0);
  }

  static Session sessionAt(String url) throws JMSException {
    var connection = new ActiveMQConnectionFactory(url).createConnection();
    connection.start();
    return connection.createSession(false, Session.DUPS_OK_ACKNOWLEDGE);
  }
}
