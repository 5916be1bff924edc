import jakarta.jms.*;
import java.util.*;
import java.util.concurrent.*;
import org.apache.activemq.ActiveMQConnectionFactory;

/**
 * Plays scenarios with ActiveMQ's client. The arguments are the URLs, separated by commas, and the number of threads.
 * Each line of input has a seed, and optionally the trace that is expected. Each line of output has a seed and its
 * trace. Tabs separate the entries.
 */
public class Play {
  interface Step { void run() throws Exception; }

  static final String NOTHING = "nothing";
  /** How long to wait for a message that is expected, and for any other. */
  static final long LONG_MS = 30_000, SHORT_MS = 500;

  final Random random;
  /** The first level of all names in this run. Traces leave it out. */
  final String run = "r" + UUID.randomUUID().toString().substring(0, 13).replace("-", "");
  final List<String> trace = new ArrayList<>();
  final List<String> expected;
  final String[] urls;
  final List<Connection> connections = new ArrayList<>();
  /** The id, timestamp and expiration that the client gave to each message. */
  final Map<Integer, String> stamps = new HashMap<>();
  int sent = 0;

  Play(int seed, String[] urls, List<String> expected) {
    this.random = new Random(new SplittableRandom(seed).nextLong());
    this.urls = urls;
    this.expected = expected;
  }

  public static void main(String[] args) throws Exception {
    var pool = Executors.newFixedThreadPool(Integer.parseInt(args[1]));
    for (var line : new String(System.in.readAllBytes()).split("\n"))
      pool.execute(() -> {
        var entries = List.of(line.split("\t"));
        int seed = Integer.parseInt(entries.get(0));
        var play = new Play(seed, args[0].split(","), entries.subList(1, entries.size()));
        play.all(seed);
        System.out.println(seed + "\t" + String.join("\t", play.trace));
      });
    pool.shutdown();
    pool.awaitTermination(1, TimeUnit.DAYS);
    System.exit(0);
  }

  void all(int seed) {
    try {
      new Scenarios(this).play(seed);
    } catch (Throwable error) {
      trace.add("failed: " + ascii(error.toString()));
    }
    for (var connection : connections)
      try {
        connection.close();
      } catch (JMSException alreadyLost) {
        // The trace has what the scenario saw of this.
      }
  }

  /** Each connection goes to the next peer. */
  Connection connect(String clientId, int prefetch) throws JMSException {
    var factory = new ActiveMQConnectionFactory(urls[connections.size() % urls.length]);
    factory.setAlwaysSyncSend(true);
    factory.setSendAcksAsync(false);
    factory.setUseCompression(random.nextInt(5) == 0);
    factory.setTrustedPackages(List.of("java.util", "java.lang"));
    factory.getPrefetchPolicy().setQueuePrefetch(prefetch);
    factory.getRedeliveryPolicy().setInitialRedeliveryDelay(0);
    factory.getRedeliveryPolicy().setRedeliveryDelay(0);
    factory.getRedeliveryPolicy().setMaximumRedeliveries(2);
    var connection = factory.createConnection();
    connections.add(connection);
    if (clientId != null) connection.setClientID(run + clientId);
    connection.start();
    return connection;
  }

  Session session() throws JMSException {
    return connect(null, pick(1, 3, 1000)).createSession(false, Session.AUTO_ACKNOWLEDGE);
  }

  @SafeVarargs
  final <T> T pick(T... choices) {
    return choices[random.nextInt(choices.length)];
  }

  /** Stops the scenario at its first difference, because the following steps would only wait for their timeouts. */
  void note(Object entry) {
    var text = ascii(entry.toString().replace(run, "RUN"));
    trace.add(text);
    if (trace.size() <= expected.size() && !expected.get(trace.size() - 1).equals(text))
      throw new AssertionError("differs");
  }

  /** Notes whether the step throws, and which exception. */
  void attempt(String what, Step step) throws Exception {
    try {
      step.run();
      note(what + ": done");
    } catch (JMSException error) {
      note(what + ": " + error.getClass().getSimpleName());
    }
  }

  Message receive(MessageConsumer consumer) throws JMSException {
    boolean isExpected = trace.size() < expected.size() && !expected.get(trace.size()).equals(NOTHING);
    var message = consumer.receive(isExpected ? LONG_MS : SHORT_MS);
    note(message == null ? NOTHING : describe(message));
    return message;
  }

  void drain(MessageConsumer consumer) throws JMSException {
    while (receive(consumer) != null) {}
  }

  /** For messages whose order is not defined. The scenario says how many must arrive. */
  List<Message> gather(int count, MessageConsumer... consumers) throws JMSException {
    var messages = new ArrayList<Message>();
    for (long end = System.currentTimeMillis() + LONG_MS; messages.size() < count && System.currentTimeMillis() < end; )
      for (var consumer : consumers) {
        var message = consumer.receive(50);
        if (message != null) messages.add(message);
      }
    return messages;
  }

  void noteSorted(List<Message> messages) throws JMSException {
    var texts = new ArrayList<String>();
    for (var message : messages) texts.add(describe(message));
    texts.stream().sorted().forEach(this::note);
  }

  void browse(Session session, jakarta.jms.Queue queue, String selector) throws JMSException {
    var numbers = new ArrayList<Integer>();
    try (var browser = session.createBrowser(queue, selector)) {
      for (var each = browser.getEnumeration(); each.hasMoreElements(); )
        numbers.add(((Message) each.nextElement()).getIntProperty("n"));
    }
    note("browsed " + numbers);
  }

  Message message(Session session) throws JMSException {
    var message = body(session);
    message.setIntProperty("n", ++sent);
    message.setStringProperty("run", run);
    message.setStringProperty("colour", pick("red", "green", "blue"));
    if (random.nextBoolean()) message.setLongProperty("amount", random.nextInt(200));
    if (random.nextBoolean()) message.setObjectProperty(pick("extra", "type", "grapevine-group"), value());
    if (random.nextInt(4) == 0) message.setJMSCorrelationID(pick("c", "", "ID:x:1"));
    if (random.nextInt(4) == 0) message.setJMSType(pick("order", "invoice"));
    if (random.nextInt(6) == 0) message.setJMSReplyTo(pick(session.createQueue("a.b"), session.createTopic("a/b.c")));
    return message;
  }

  void send(Session session, Destination to, Message message, int mode, int priority, long lifeMs) throws JMSException {
    try (var producer = session.createProducer(to)) {
      producer.send(message, mode, priority, lifeMs);
    }
    stamps.put(message.getIntProperty("n"), stampOf(message));
  }

  void send(Session session, Destination to, Message message) throws JMSException {
    send(session, to, message, DeliveryMode.PERSISTENT, 4, pick(0, 0, 3_600_000));
  }

  void send(Session session, Destination to, int most) throws JMSException {
    for (int left = 1 + random.nextInt(most); left > 0; left--) send(session, to, message(session));
  }

  Object value() {
    return pick(true, (byte) -7, (short) 300, 70_000, 5L, Long.MIN_VALUE, 1.1f, 2.0, -0.0,
        "500", "", "\0\u00e9\ud83c\udf47");
  }

  Message body(Session session) throws JMSException {
    switch (random.nextInt(7)) {
      case 0: return session.createMessage();
      case 1: return session.createObjectMessage(pick(null, new ArrayList<>(List.of(value()))));
      case 2:
        var bytes = session.createBytesMessage();
        var data = new byte[pick(0, 3, 70_000)];
        random.nextBytes(data);
        bytes.writeBytes(data);
        return bytes;
      case 3:
        var map = session.createMapMessage();
        for (int left = random.nextInt(3); left > 0; left--) map.setObject("k" + left, value());
        return map;
      case 4:
        var stream = session.createStreamMessage();
        for (int left = 1 + random.nextInt(3); left > 0; left--) stream.writeObject(value());
        return stream;
      default:
        return session.createTextMessage(pick(null, "", "text", "\0\u00e9\u20ac\ud83c\udf47", "x".repeat(70_000)));
    }
  }

  String describe(Message message) throws JMSException {
    var properties = new TreeMap<String, String>();
    for (var each = message.getPropertyNames(); each.hasMoreElements(); ) {
      var name = (String) each.nextElement();
      // Brokers word the cause differently, and a peer removes the properties of the scheduler.
      if (name.matches("run|dlqDeliveryFailureCause|originalExpiration|scheduledJobId|AMQ_SCHEDULED_.*")) continue;
      properties.put(name, typed(message.getObjectProperty(name)));
    }
    var to = message.getJMSDestination().toString().replaceAll("ID:.*", "ID");
    var replyTo = String.valueOf(message.getJMSReplyTo()).replaceAll("ID:.*", "ID");
    boolean isCopy = to.contains("DLQ") || message.propertyExists("later");
    // ActiveMQ resets the count of a dead letter only when it reads the letter from its store.
    var count = isCopy ? "" : message.getJMSRedelivered() + "/" + message.getIntProperty("JMSXDeliveryCount");
    boolean isStamped = isCopy || stampOf(message).equals(stamps.get(message.getIntProperty("n")));
    return String.join(" ", "#" + properties.get("n"), to, count, bodyOf(message), properties.toString(), replyTo,
        message.getJMSDeliveryMode() + "/" + message.getJMSPriority(), message.getJMSCorrelationID(),
        message.getJMSType(), isStamped ? "" : "restamped");
  }

  static String stampOf(Message message) throws JMSException {
    return message.getJMSMessageID() + " " + message.getJMSTimestamp() + " " + message.getJMSExpiration();
  }

  static String bodyOf(Message message) throws JMSException {
    var values = new ArrayList<String>();
    if (message instanceof TextMessage text)
      return "text:" + Objects.hashCode(text.getText()) + (text.getText() == null);
    if (message instanceof ObjectMessage object) return "object:" + object.getObject();
    if (message instanceof BytesMessage bytes) {
      var data = new byte[(int) bytes.getBodyLength()];
      bytes.readBytes(data);
      return "bytes:" + Arrays.hashCode(data);
    }
    if (message instanceof MapMessage map)
      for (var name : List.of("k1", "k2")) values.add(typed(map.getObject(name)));
    if (message instanceof StreamMessage stream)
      try {
        while (true) values.add(typed(stream.readObject()));
      } catch (MessageEOFException end) {
        values.add("end");
      }
    return values.toString();
  }

  static String typed(Object value) {
    return value == null ? "null" : value.getClass().getSimpleName().substring(0, 2) + ":" + value;
  }

  static String ascii(String text) {
    var out = new StringBuilder();
    text.chars().forEach(unit -> out.append(unit >= 32 && unit < 127 ? (char) unit + "" : "%" + unit));
    return out.toString();
  }
}
