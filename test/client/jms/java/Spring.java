import jakarta.jms.*;
import java.util.concurrent.*;
import org.apache.activemq.ActiveMQConnectionFactory;
import org.apache.activemq.command.ActiveMQTopic;
import org.springframework.context.annotation.*;
import org.springframework.jms.annotation.*;
import org.springframework.jms.config.DefaultJmsListenerContainerFactory;
import org.springframework.jms.core.JmsTemplate;
import org.springframework.messaging.handler.annotation.SendTo;

/** Sends with `JmsTemplate` through one peer, listens through a second peer, and receives through a third peer. */
@Configuration
@EnableJms
public class Spring {
  static String[] urls;
  static final BlockingQueue<String> heard = new LinkedBlockingQueue<>();

  static DefaultJmsListenerContainerFactory containers() {
    var factory = new DefaultJmsListenerContainerFactory();
    factory.setConnectionFactory(new ActiveMQConnectionFactory(urls[1]));
    factory.setSessionTransacted(true);
    factory.setErrorHandler(error -> {});
    return factory;
  }

  @Bean
  DefaultJmsListenerContainerFactory jmsListenerContainerFactory() {
    return containers();
  }

  @JmsListener(destination = "orders", selector = "region = 'eu'", concurrency = "2")
  @SendTo("invoices")
  String onOrder(TextMessage order) throws JMSException {
    if (!order.getJMSRedelivered()) throw new RuntimeException("the first attempt fails");
    return "invoice for " + order.getText();
  }

  @JmsListener(destination = "questions")
  String onQuestion(String question) {
    return question.toUpperCase();
  }

  @JmsListener(destination = "Consumer.audit.VirtualTopic.events")
  void onEvent(String event) {
    heard.add(event);
  }

  static JmsTemplate template(String url) {
    var template = new JmsTemplate(new ActiveMQConnectionFactory(url));
    template.setReceiveTimeout(60_000);
    return template;
  }

  public static void main(String[] args) throws Exception {
    urls = args;
    var sender = template(urls[0]);
    var receiver = template(urls[2]);
    // Creates the queue, so that the event cannot come before its listener.
    receiver.browse("Consumer.audit.VirtualTopic.events", (session, browser) -> null);
    try (var context = new AnnotationConfigApplicationContext(Spring.class)) {
      for (var region : new String[] {"us", "eu"})
        sender.convertAndSend("orders", "grapes to " + region, message -> {
          message.setStringProperty("region", region);
          return message;
        });
      System.out.println(receiver.receiveAndConvert("invoices"));
      System.out.println(receiver.receiveSelectedAndConvert("orders", "region = 'us'"));
      var answer = sender.sendAndReceive("questions", session -> session.createTextMessage("ripe?"));
      System.out.println(((TextMessage) answer).getText());
      sender.convertAndSend(new ActiveMQTopic("VirtualTopic.events"), "harvested");
      System.out.println(heard.poll(60, TimeUnit.SECONDS));
    }
  }
}
