import jakarta.jms.*;
import jakarta.jms.Queue;
import java.util.*;
import org.apache.activemq.ActiveMQSession;

/** The kinds of scenarios. The seed chooses the kind, and then the steps. JMS orders only the sends of one session. */
class Scenarios {
  static final String[] SELECTORS = {null, "colour = 'red'", "amount > 100", "colour IN ('red', 'blue') AND n <> 2",
      "JMSType = 'order' OR amount IS NULL", "colour LIKE '%e_n'", "amount NOT BETWEEN 50 AND 150", "extra > 100"};
  static final String[] TOPICS = {"a", "a.b", "a.c", "a.b.c", "d"};
  static final String[] PATTERNS = {"a", "a.b", "a.*", "a.>", "*.b", ">", "*"};

  final Play p;
  final Random random;
  Session out;

  Scenarios(Play play) {
    p = play;
    random = play.random;
  }

  void play(int seed) throws Exception {
    out = p.session();
    List<Play.Step> kinds = List.of(this::acknowledgements, this::selectors, this::topics, this::durables,
        this::transactions, this::acknowledgements, this::temporaries, this::exclusives, this::groups,
        this::virtualTopics, this::composites, this::times);
    kinds.get(seed % kinds.size()).run();
  }

  Queue queue(String name) throws JMSException {
    return out.createQueue(p.run + "." + name);
  }

  Topic topic(String name) throws JMSException {
    return out.createTopic(p.run + "." + name);
  }

  MessageConsumer deadLetters() throws JMSException {
    return p.session().createConsumer(out.createQueue("ActiveMQ.DLQ"), "run = '" + p.run + "'");
  }

  Message receive(MessageConsumer consumer, List<Message> seen) throws JMSException {
    var message = p.receive(consumer);
    if (message != null) seen.add(message);
    return message;
  }

  /**
   * When a consumer closes, ActiveMQ marks as redelivered only the messages up to the one that was received last, and
   * none if that one is acknowledged. A peer marks all that the application has seen, as JMS requires. A scenario
   * therefore receives the messages again that it has rolled back or recovered, before it closes their consumer.
   */
  void catchUp(MessageConsumer consumer, List<Message> seen) throws JMSException {
    int newest = 0;
    for (var each : seen) newest = Math.max(newest, each.getIntProperty("n"));
    while (!seen.isEmpty() && seen.get(seen.size() - 1).getIntProperty("n") < newest)
      if (receive(consumer, seen) == null) return;
  }

  void acknowledgements() throws Exception {
    var queue = queue("q");
    p.send(out, queue, 8);
    for (int round = 0; round < 3; round++) {
      int mode = p.pick(Session.AUTO_ACKNOWLEDGE, Session.CLIENT_ACKNOWLEDGE, Session.DUPS_OK_ACKNOWLEDGE,
          Session.SESSION_TRANSACTED, Session.SESSION_TRANSACTED, ActiveMQSession.INDIVIDUAL_ACKNOWLEDGE);
      int prefetch = p.pick(0, 1, 3, 1000);
      p.note("mode " + mode + " prefetch " + prefetch);
      var connection = p.connect(null, prefetch);
      var session = connection.createSession(mode == Session.SESSION_TRANSACTED, mode);
      var consumer = session.createConsumer(queue);
      var seen = new ArrayList<Message>();
      Message last = null;
      for (int left = 2 + random.nextInt(8); left > 0; left--) {
        var step = p.pick("receive", "receive", "receive", "receive", "settle", "undo", "send");
        p.note(step);
        if (step.equals("receive")) last = Optional.ofNullable(receive(consumer, seen)).orElse(last);
        else if (step.equals("send")) p.send(out, queue, 2);
        else if (session.getTransacted() && step.equals("settle")) session.commit();
        else if (session.getTransacted()) session.rollback();
        else if (step.equals("settle") && last != null) last.acknowledge();
        else if (step.equals("undo") && mode == Session.CLIENT_ACKNOWLEDGE) session.recover();
        if (step.equals("settle") || step.equals("undo")) last = null;
      }
      catchUp(consumer, seen);
      if (mode == ActiveMQSession.INDIVIDUAL_ACKNOWLEDGE && last == null) for (var each : seen) each.acknowledge();
      if (random.nextBoolean()) session.close();
      connection.close();
      if (random.nextBoolean()) p.browse(out, queue, p.pick(SELECTORS));
    }
    p.drain(p.session().createConsumer(queue));
    var dead = deadLetters();
    var numbers = new TreeSet<Integer>();
    boolean isEmpty = p.expected.size() <= p.trace.size() || p.expected.get(p.trace.size()).equals("dead []");
    for (var each = dead.receive(isEmpty ? Play.SHORT_MS : Play.LONG_MS); each != null;
        each = dead.receive(4 * Play.SHORT_MS))
      numbers.add(each.getIntProperty("n"));
    p.note("dead " + numbers);
  }

  /** Consumers on three peers take different parts of one queue. */
  void selectors() throws Exception {
    var queue = queue("q");
    var condition = p.pick(SELECTORS);
    if (random.nextBoolean()) p.send(out, queue, 8);
    var consumers = new ArrayList<MessageConsumer>();
    for (var colour : List.of("red", "green", "blue").subList(0, 2 + random.nextInt(2)))
      consumers.add(p.session().createConsumer(queue,
          "colour = '" + colour + "'" + (condition == null ? "" : " AND (" + condition + ")")));
    p.send(out, queue, 12);
    for (var consumer : consumers) p.drain(consumer);
    for (var consumer : consumers) consumer.close();
    p.drain(p.session().createConsumer(queue));
  }

  void topics() throws Exception {
    var consumers = new ArrayList<MessageConsumer>();
    for (int left = 2 + random.nextInt(3); left > 0; left--) {
      var session = random.nextInt(3) == 0 ? out : p.session();
      consumers.add(session.createConsumer(topic(p.pick(PATTERNS)), p.pick(SELECTORS), random.nextBoolean()));
      for (int sends = random.nextInt(6); sends > 0; sends--)
        p.send(out, topic(p.pick(TOPICS)), p.message(out), p.pick(1, 2), random.nextInt(10), 0);
    }
    for (var consumer : consumers) p.drain(consumer);
  }

  void durables() throws Exception {
    var topic = topic(p.pick("a", "a.b"));
    var selector = p.pick(SELECTORS);
    for (int round = 0; round < 4; round++) {
      var connection = p.connect("client", 1000);
      var session = connection.createSession(false, Session.CLIENT_ACKNOWLEDGE);
      if (random.nextInt(4) == 0) p.attempt("same client id", () -> p.connect("client", 1));
      if (random.nextInt(5) == 0) p.attempt("unsubscribe", () -> session.unsubscribe("s"));
      if (random.nextInt(5) == 0) selector = p.pick(SELECTORS);
      var subscriber = session.createDurableSubscriber(topic, "s", selector, false);
      if (random.nextInt(4) == 0) p.attempt("subscribe twice", () -> session.createDurableSubscriber(topic, "s"));
      if (random.nextInt(4) == 0) p.attempt("unsubscribe in use", () -> session.unsubscribe("s"));
      for (int left = random.nextInt(3); left > 0; left--) p.send(out, topic(p.pick("a", "a.b")), 2);
      for (int left = round == 3 ? 30 : random.nextInt(4); left > 0; left--) {
        var message = p.receive(subscriber);
        if (message == null) break;
        if (random.nextInt(3) > 0) message.acknowledge();
      }
      connection.close();
      p.send(out, topic, 3);
    }
    p.connect("client", 1).createSession(false, Session.AUTO_ACKNOWLEDGE).unsubscribe("s");
  }

  /** Moves messages from one queue to two queues and a topic. */
  void transactions() throws Exception {
    p.send(out, queue("in"), 6);
    var subscriber = p.session().createConsumer(topic("t"));
    var connection = p.connect(null, p.pick(1, 1000));
    var session = connection.createSession(true, Session.SESSION_TRANSACTED);
    var consumer = session.createConsumer(queue("in"));
    var seen = new ArrayList<Message>();
    for (int left = 6 + random.nextInt(10); left > 0; left--) {
      var step = p.pick("receive", "send", "send", "send", "commit", "rollback");
      p.note(step);
      if (step.equals("receive")) receive(consumer, seen);
      else if (step.equals("send")) p.send(session, p.pick(queue("x"), queue("y"), topic("t")), 2);
      else if (step.equals("commit")) session.commit();
      else session.rollback();
    }
    catchUp(consumer, seen);
    if (random.nextBoolean()) session.commit();
    connection.close();
    p.drain(subscriber);
    for (var name : List.of("in", "x", "y")) p.drain(out.createConsumer(queue(name)));
  }

  void temporaries() throws Exception {
    boolean isQueue = random.nextBoolean();
    Destination replies = isQueue ? out.createTemporaryQueue() : out.createTemporaryTopic();
    Play.Step delete = () -> ((org.apache.activemq.command.ActiveMQTempDestination) replies).delete();
    var consumer = out.createConsumer(replies, p.pick(SELECTORS));
    var server = p.session();
    var requests = server.createConsumer(queue("requests"));
    for (int left = 1 + random.nextInt(3); left > 0; left--) {
      var request = p.message(out);
      request.setJMSReplyTo(replies);
      p.send(out, queue("requests"), request);
      var received = p.gather(1, requests);
      p.noteSorted(received);
      p.send(server, received.get(0).getJMSReplyTo(), 3);
    }
    p.drain(consumer);
    p.attempt("consume from another connection", () -> server.createConsumer(replies));
    p.attempt("delete in use", delete);
    consumer.close();
    if (isQueue) p.browse(out, (Queue) replies, p.pick(SELECTORS));
    try (var rest = out.createConsumer(replies)) {
      p.drain(rest);
    }
    p.attempt("delete", delete);
    p.attempt("send after delete", () -> p.send(out, replies, 1));
  }

  void exclusives() throws Exception {
    var consumers = new ArrayList<MessageConsumer>();
    for (int left = 2 + random.nextInt(2); left > 0; left--)
      consumers.add(p.session().createConsumer(
          queue("q?consumer.exclusive=true&consumer.priority=" + p.pick(0, 0, 5))));
    consumers.add(random.nextInt(consumers.size()), p.session().createConsumer(queue("q")));
    while (!consumers.isEmpty()) {
      int before = p.sent;
      p.send(out, queue("q"), 4);
      var first = new ArrayList<Message>();
      int at = -1;
      long end = System.currentTimeMillis() + Play.LONG_MS;
      while (first.isEmpty() && System.currentTimeMillis() < end) {
        at = (at + 1) % consumers.size();
        Optional.ofNullable(consumers.get(at).receive(50)).ifPresent(first::add);
      }
      p.note("consumer " + at);
      first.addAll(p.gather(p.sent - before - 1, consumers.get(at)));
      for (var message : first) p.note(p.describe(message));
      consumers.remove(at).close();
    }
  }

  /** Which consumer gets a group is not defined, but one consumer gets all of it, without acknowledging anything. */
  void groups() throws Exception {
    var consumers = new MessageConsumer[3];
    for (int at = 0; at < 3; at++)
      consumers[at] = p.connect(null, 1000).createSession(false, Session.CLIENT_ACKNOWLEDGE).createConsumer(queue("q"));
    int count = 5 + random.nextInt(15);
    for (int at = 0; at < count; at++) {
      var message = p.message(out);
      message.setStringProperty("JMSXGroupID", p.pick("A", "B", "C", "D"));
      p.send(out, queue("q"), message);
    }
    var groups = new TreeMap<String, List<Integer>>();
    var owners = new HashSet<String>();
    for (long end = System.currentTimeMillis() + Play.LONG_MS; count > 0 && System.currentTimeMillis() < end; )
      for (int at = 0; at < 3; at++)
        for (var message = consumers[at].receive(20); message != null; message = consumers[at].receive(20), count--) {
          var group = message.getStringProperty("JMSXGroupID");
          groups.computeIfAbsent(group, any -> new ArrayList<>()).add(message.getIntProperty("n"));
          owners.add(group + at);
        }
    p.note(groups + " with " + owners.size() + " owners");
  }

  void virtualTopics() throws Exception {
    var name = "VirtualTopic." + p.run;
    var subscriber = p.session().createConsumer(out.createTopic(name));
    var consumers = new ArrayList<MessageConsumer>();
    for (var group : List.of("A", "B")) {
      p.send(out, out.createTopic(name), 3);
      var session = p.session();
      var queue = out.createQueue("Consumer." + group + "." + name);
      session.createConsumer(queue).close();
      p.send(out, out.createTopic(name), 3);
      consumers.add(session.createConsumer(queue, p.pick(SELECTORS)));
    }
    p.drain(subscriber);
    for (var consumer : consumers) p.drain(consumer);
  }

  void composites() throws Exception {
    var subscriber = p.session().createConsumer(topic("t"));
    var reading = p.pick(queue("w.*"), queue("w.>"), queue("w.a," + p.run + ".w.b"));
    var early = random.nextBoolean() ? p.session().createConsumer(reading) : null;
    int count = 2 + random.nextInt(5);
    for (int at = 0; at < count; at++) {
      var others = p.pick("", ",topic://" + p.run + ".t", "," + p.run + ".other");
      p.send(out, queue(p.pick("w.a", "w.b") + others), p.message(out));
    }
    var consumer = early != null ? early : p.session().createConsumer(reading);
    p.noteSorted(p.gather(count, consumer));
    p.drain(consumer);
    p.drain(subscriber);
    p.drain(out.createConsumer(queue("other")));
  }

  /** Priorities, expiry and the scheduler. */
  void times() throws Exception {
    var queue = queue("priority");
    int dead = 0, alive = 0;
    for (int left = 4 + random.nextInt(8); left > 0; left--) {
      boolean expires = random.nextInt(3) == 0;
      int mode = expires ? p.pick(DeliveryMode.PERSISTENT, DeliveryMode.NON_PERSISTENT) : DeliveryMode.PERSISTENT;
      p.send(out, queue, p.message(out), mode, random.nextInt(10), expires ? 1 : 0);
      if (!expires) alive++;
      else if (mode == DeliveryMode.PERSISTENT) dead++;
    }
    // Lets the messages expire.
    Thread.sleep(20);
    p.drain(p.session().createConsumer(queue));
    var letters = deadLetters();
    p.noteSorted(p.gather(dead, letters));
    p.drain(letters);
    Destination later = p.pick(queue("later"), topic("later"));
    var consumer = p.session().createConsumer(later);
    var message = p.message(out);
    int repeat = random.nextInt(3);
    message.setBooleanProperty("later", true);
    message.setLongProperty("AMQ_SCHEDULED_DELAY", 700);
    message.setLongProperty("AMQ_SCHEDULED_PERIOD", 100);
    message.setIntProperty("AMQ_SCHEDULED_REPEAT", repeat);
    long sentAt = System.currentTimeMillis();
    p.send(out, later, message);
    var messages = p.gather(1, consumer);
    // ActiveMQ rounds the time of the send down to a second.
    p.note("alive " + alive + ", early " + (System.currentTimeMillis() < sentAt / 1000 * 1000 + 700));
    messages.addAll(p.gather(repeat, consumer));
    p.noteSorted(messages);
    p.drain(consumer);
  }
}
