import jakarta.jms.*;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.apache.activemq.*;

/** Persistent text messages over OpenWire. A subject is a JMS topic with a durable subscriber. */
public class JmsCommands extends Commands {
  final Connection workers;
  final Session sender;
  final ActiveMQMessageProducer producer;

  public static void main(String[] args) throws Exception {
    new JmsCommands(new ActiveMQConnectionFactory("tcp://127.0.0.1:" + args[0])).run();
  }

  JmsCommands(ConnectionFactory factory) throws JMSException {
    workers = factory.createConnection();
    workers.setClientID("workers");
    workers.start();
    sender = factory.createConnection().createSession(false, Session.AUTO_ACKNOWLEDGE);
    producer = (ActiveMQMessageProducer) sender.createProducer(null);
  }

  CompletableFuture<?> send(String kind, String name, String body) throws JMSException {
    var confirmed = new CompletableFuture<Void>();
    Destination destination = kind.equals("queue") ? sender.createQueue(name) : sender.createTopic(name);
    producer.send(destination, sender.createTextMessage(body), new AsyncCallback() {
      public void onSuccess() {
        confirmed.complete(null);
      }

      public void onException(JMSException error) {
        confirmed.completeExceptionally(error);
      }
    });
    return confirmed;
  }

  AutoCloseable consume(String kind, String name, Consumer<String> onBody) throws JMSException {
    var session = workers.createSession(false, Session.AUTO_ACKNOWLEDGE);
    var consumer = kind.equals("queue")
        ? session.createConsumer(session.createQueue(name))
        : session.createDurableSubscriber(session.createTopic(name), name);
    consumer.setMessageListener(message -> {
      try {
        onBody.accept(((TextMessage) message).getText());
      } catch (JMSException error) {
        exit(error);
      }
    });
    return session;
  }
}
