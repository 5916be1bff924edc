import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.springframework.messaging.Message;
import org.springframework.messaging.converter.StringMessageConverter;
import org.springframework.messaging.simp.SimpMessagingTemplate;
import org.springframework.messaging.simp.stomp.StompBrokerRelayMessageHandler;
import org.springframework.messaging.simp.stomp.StompCommand;
import org.springframework.messaging.simp.stomp.StompHeaderAccessor;
import org.springframework.messaging.support.ExecutorSubscribableChannel;
import org.springframework.messaging.support.MessageBuilder;

/** Two applications with Spring's STOMP relay. A browser's session on one receives what the other sends. */
public class Relay {
  final ExecutorSubscribableChannel inbound = new ExecutorSubscribableChannel();
  final BlockingQueue<Message<?>> toBrowser = new LinkedBlockingQueue<>();
  final SimpMessagingTemplate template;
  final StompBrokerRelayMessageHandler relay;

  Relay(String port) throws Exception {
    var outbound = new ExecutorSubscribableChannel();
    var broker = new ExecutorSubscribableChannel();
    outbound.subscribe(toBrowser::add);
    relay = new StompBrokerRelayMessageHandler(inbound, outbound, broker, List.of("/topic", "/queue", "/exchange", "/amq/queue"));
    relay.setRelayHost("127.0.0.1");
    relay.setRelayPort(Integer.parseInt(port));
    relay.setVirtualHost("/");
    relay.setApplicationEventPublisher(event -> {});
    relay.start();
    while (!relay.isBrokerAvailable()) Thread.sleep(20);
    template = new SimpMessagingTemplate(broker);
    template.setMessageConverter(new StringMessageConverter());
  }

  void ask(StompCommand command, Map<String, String> headers) throws Exception {
    var frame = StompHeaderAccessor.create(command);
    frame.setSessionId("browser");
    headers.forEach(frame::setNativeHeader);
    if (headers.containsKey("destination")) frame.setDestination(headers.get("destination"));
    if (command != StompCommand.CONNECT) frame.setReceipt("r");
    frame.setLeaveMutable(true);
    inbound.send(MessageBuilder.createMessage(new byte[0], frame.getMessageHeaders()));
    var answer = StompHeaderAccessor.wrap(next());
    if (answer.getCommand() == StompCommand.ERROR) throw new IllegalStateException(answer.getMessage());
  }

  Message<?> next() throws Exception {
    for (;;) {
      var message = toBrowser.poll(60, TimeUnit.SECONDS);
      if (!StompHeaderAccessor.wrap(message).isHeartbeat()) return message;
    }
  }

  public static void main(String[] ports) throws Exception {
    var front = new Relay(ports[0]);
    var back = new Relay(ports[1]);
    front.ask(StompCommand.CONNECT, Map.of("accept-version", "1.1,1.2", "heart-beat", "10000,10000"));
    String[][] pairs = {
      {"/topic/prices.*", "/topic/prices.eur"},
      {"/queue/errors-user1", "/queue/errors-user1"},
      {"/exchange/amq.direct/orders-user1", "/exchange/amq.direct/orders-user1"},
    };
    for (var pair : pairs) {
      front.ask(StompCommand.SUBSCRIBE, Map.of("id", pair[0], "destination", pair[0], "auto-delete", "true"));
      back.template.convertAndSend(pair[1], "hello");
      var message = front.next();
      var frame = StompHeaderAccessor.wrap(message);
      System.out.println(frame.getDestination() + " " + frame.getContentType() + " " + new String((byte[]) message.getPayload()));
      front.ask(StompCommand.UNSUBSCRIBE, Map.of("id", pair[0]));
    }
    System.exit(0);
  }
}
