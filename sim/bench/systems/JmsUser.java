import jakarta.jms.*;
import java.io.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import org.apache.activemq.ActiveMQConnectionFactory;

/**
 * Sends and receives persistent messages, with the client's default settings. Each line of the input is a task:
 * `send|receive QUEUE CONNECTIONS MESSAGES BYTES PER_TRANSACTION`. The answer is the time that it took, in ms.
 */
public class JmsUser {
  record Task(String queue, int messages, int bytes, int perTransaction, AtomicInteger done) {}

  public static void main(String[] urls) throws Exception {
    var input = new BufferedReader(new InputStreamReader(System.in));
    var threads = Executors.newCachedThreadPool();
    for (String line; (line = input.readLine()) != null; ) {
      var words = line.split(" ");
      var numbers = Arrays.stream(words).skip(2).mapToInt(Integer::parseInt).toArray();
      var task = new Task(words[1], numbers[1], numbers[2], numbers[3], new AtomicInteger());
      var connections = new ArrayList<Connection>();
      var jobs = new ArrayList<Callable<Long>>();
      for (int at = 0; at < numbers[0]; at++) {
        var connection = new ActiveMQConnectionFactory(urls[at % urls.length]).createConnection();
        connection.start();
        connections.add(connection);
        var mode = task.perTransaction > 0 ? Session.SESSION_TRANSACTED : Session.AUTO_ACKNOWLEDGE;
        var session = connection.createSession(task.perTransaction > 0, mode);
        jobs.add(() -> words[0].equals("send") ? send(session, task, task.messages / numbers[0]) : receive(session, task));
      }
      long start = System.nanoTime();
      long end = start;
      for (var job : threads.invokeAll(jobs)) end = Math.max(end, job.get());
      for (var connection : connections) connection.close();
      if (task.done.get() != task.messages) throw new Exception(task.done + " of " + task.messages + " messages");
      System.out.println((end - start) / 1e6);
    }
    System.exit(0);
  }

  /** Returns the time of the last confirmation. */
  static long send(Session session, Task task, int count) throws JMSException {
    var producer = session.createProducer(session.createQueue(task.queue));
    var body = new byte[task.bytes];
    for (int sent = 1; sent <= count; sent++) {
      ThreadLocalRandom.current().nextBytes(body);
      var message = session.createBytesMessage();
      message.writeBytes(body);
      producer.send(message);
      if (task.perTransaction > 0 && (sent % task.perTransaction == 0 || sent == count)) session.commit();
      task.done.incrementAndGet();
    }
    return System.nanoTime();
  }

  /** Returns the time of the last message. */
  static long receive(Session session, Task task) throws JMSException {
    var consumer = session.createConsumer(session.createQueue(task.queue));
    long last = System.nanoTime();
    for (int open = 0; task.done.get() < task.messages && System.nanoTime() - last < 60e9; ) {
      if (consumer.receive(100) == null) continue;
      boolean isLast = task.done.incrementAndGet() == task.messages;
      if (task.perTransaction > 0 && (++open % task.perTransaction == 0 || isLast)) session.commit();
      last = System.nanoTime();
    }
    if (task.perTransaction > 0) session.commit();
    return last;
  }
}
