import static java.util.concurrent.TimeUnit.*;
import static org.apache.pulsar.client.api.SubscriptionType.*;

import java.util.*;
import java.util.concurrent.*;
import org.apache.pulsar.client.api.*;
import org.apache.pulsar.client.api.schema.*;
import org.apache.pulsar.client.api.transaction.Transaction;

/** Runs the cases at the same time, and prints what each case sees. The arguments are three service URLs. */
public class Flow {
  static PulsarClient a, b, c;

  interface Case { Object run(String topic) throws Exception; }

  public static class Order { public String item; }
  public static class NewOrder { public String item; public String note; }
  public static class Other { public int item; }

  static ProducerBuilder<String> producer(PulsarClient client, String topic) {
    return client.newProducer(Schema.STRING).topic(topic).sendTimeout(0, SECONDS).batchingMaxPublishDelay(1, HOURS);
  }

  static Producer<String> single(PulsarClient client, String topic) throws Exception {
    return producer(client, topic).enableBatching(false).create();
  }

  static ConsumerBuilder<String> consumer(PulsarClient client, String topic, SubscriptionType type) {
    return client.newConsumer(Schema.STRING).topic(topic).subscriptionName("s").subscriptionType(type)
        .subscriptionInitialPosition(SubscriptionInitialPosition.Earliest).isAckReceiptEnabled(true)
        .acknowledgmentGroupTime(0, SECONDS).negativeAckRedeliveryDelay(100, MILLISECONDS);
  }

  static List<MessageId> sendBatch(Producer<String> producer, String values) throws Exception {
    var sending = Arrays.stream(values.split(" ")).map(producer::sendAsync).toList();
    producer.flush();
    return sending.stream().map(CompletableFuture::join).toList();
  }

  static <T> Message<T> next(Consumer<T> consumer) throws Exception {
    return Objects.requireNonNull(consumer.receive(60, SECONDS), "no message");
  }

  static String take(Consumer<String> consumer, int count) throws Exception {
    var values = new StringJoiner(" ");
    for (int i = 0; i < count; i++) values.add(next(consumer).getValue());
    return values.toString();
  }

  static String rest(Reader<String> reader) throws Exception {
    var values = new StringJoiner(" ");
    while (reader.hasMessageAvailable()) values.add(reader.readNext(60, SECONDS).getValue());
    return values.toString();
  }

  static String refusal(Callable<?> act) {
    try {
      act.call();
      return "accepted";
    } catch (Exception error) {
      return (error instanceof ExecutionException ? error.getCause() : error).getClass().getSimpleName();
    }
  }

  static Transaction begin(PulsarClient client) throws Exception {
    return client.newTransaction().withTransactionTimeout(2, MINUTES).build().get();
  }

  static Object transactions(String topic) throws Exception {
    var input = consumer(b, topic, Shared).subscribe();
    var output = consumer(c, topic + "-out", Exclusive).subscribe();
    var source = single(a, topic);
    var producer = single(b, topic + "-out");
    source.send("job");
    for (var outcome : List.of("aborted", "committed")) {
      var message = next(input);
      var transaction = begin(b);
      producer.newMessage(transaction).value(message.getValue() + "-" + outcome).send();
      input.acknowledgeAsync(message.getMessageId(), transaction).get();
      (outcome.equals("aborted") ? transaction.abort() : transaction.commit()).get();
    }
    input.close();
    source.send("next");
    input = consumer(c, topic, Shared).subscribe();
    var message = next(input);
    input.acknowledgeAsync(message.getMessageId(), begin(c)).get();
    var again = input.acknowledgeAsync(message.getMessageId(), begin(c));
    return List.of(take(output, 1), message.getValue(), refusal(again::get));
  }

  static Object transactionsInBatches(String topic) throws Exception {
    var consumer = consumer(b, topic, Shared).enableBatchIndexAcknowledgment(true).subscribe();
    sendBatch(producer(a, topic).create(), "0 1 2");
    var messages = List.of(next(consumer), next(consumer), next(consumer));
    var transactions = List.of(begin(b), begin(b), begin(b));
    for (int i = 0; i < 3; i++) consumer.acknowledgeAsync(messages.get(i).getMessageId(), transactions.get(i)).get();
    transactions.get(0).commit().get();
    transactions.get(2).commit().get();
    transactions.get(1).abort().get();
    return take(consumer, 1);
  }

  static Object refusedBatch(String unused) throws Exception {
    var producer = a.newProducer().topic("checked").batchingMaxPublishDelay(1, HOURS).sendTimeout(0, SECONDS).create();
    var sending = List.of(producer.sendAsync("1".getBytes()), producer.sendAsync("not a number".getBytes()));
    producer.flushAsync();
    return List.of(refusal(sending.get(0)::get), refusal(sending.get(1)::get), refusal(() -> producer.send("2".getBytes())));
  }

  static Object transactionTimeout(String topic) throws Exception {
    var consumer = consumer(b, topic, Exclusive).subscribe();
    var producer = single(a, topic);
    var transaction = a.newTransaction().withTransactionTimeout(3, SECONDS).build().get();
    // On a busy machine the transaction may expire before this message is sent.
    refusal(() -> producer.newMessage(transaction).value("expired").send());
    producer.send("plain");
    return take(consumer, 1);
  }

  static Object batchIndexes(String topic) throws Exception {
    var first = consumer(b, topic, Shared).enableBatchIndexAcknowledgment(true).subscribe();
    sendBatch(producer(a, topic).compressionType(CompressionType.ZSTD).create(), "0 1 2 3 4 5");
    for (int i = 0; i < 6; i++) {
      var message = next(first);
      if (i % 2 == 0) first.acknowledge(message);
    }
    first.close();
    return take(consumer(c, topic, Shared).enableBatchIndexAcknowledgment(true).subscribe(), 3);
  }

  static Object accessModes(String topic) throws Exception {
    var first = producer(a, topic).accessMode(ProducerAccessMode.Exclusive).create();
    var seen = new ArrayList<String>();
    seen.add(refusal(producer(b, topic).accessMode(ProducerAccessMode.Exclusive)::create));
    seen.add(refusal(producer(b, topic)::create));
    var waiting = producer(b, topic).enableBatching(false).accessMode(ProducerAccessMode.WaitForExclusive).createAsync();
    first.close();
    waiting.get().send("waited");
    sendBatch(producer(c, topic).accessMode(ProducerAccessMode.ExclusiveWithFencing).create(), "fenced");
    while (waiting.get().isConnected()) Thread.sleep(20);
    seen.add(refusal(() -> waiting.get().send("late")));
    seen.add(rest(a.newReader(Schema.STRING).topic(topic).startMessageId(MessageId.earliest).create()));
    return seen;
  }

  /** The namespace `once` has deduplication turned on. */
  static Object deduplication(String name) throws Exception {
    var topic = "public/once/" + name;
    var first = producer(a, topic).producerName("till").create();
    sendBatch(first, "0 1 2");
    var busy = refusal(producer(b, topic).producerName("till")::create);
    first.close();
    var second = producer(b, topic).producerName("till").enableBatching(false).create();
    long last = second.getLastSequenceId();
    for (int id : new int[] {1, 2, 3}) second.newMessage().sequenceId(id).value("again" + id).send();
    return List.of(busy, last, rest(c.newReader(Schema.STRING).topic(topic).startMessageId(MessageId.earliest).create()));
  }

  static Object chunks(String topic) throws Exception {
    var consumer = consumer(b, topic, Shared).subscribe();
    var producer = producer(a, topic).enableBatching(false).enableChunking(true).create();
    var large = "0123456789".repeat(600_000);
    producer.send(large);
    next(consumer);
    consumer.redeliverUnacknowledgedMessages();
    var message = next(consumer);
    consumer.acknowledge(message);
    consumer.close();
    producer.send("small");
    return List.of(message.getValue().equals(large), take(consumer(c, topic, Shared).subscribe(), 1));
  }

  static Object retries(String topic) throws Exception {
    var policy = DeadLetterPolicy.builder().maxRedeliverCount(2).deadLetterTopic(topic + "-dead")
        .initialSubscriptionName("s").build();
    var consumer = consumer(b, topic, Shared).enableRetry(true).deadLetterPolicy(policy).subscribe();
    single(a, topic).send("poison");
    for (int i = 0; i < 3; i++) consumer.reconsumeLater(next(consumer), 200, MILLISECONDS);
    var dead = next(consumer(c, topic + "-dead", Shared).subscribe());
    return List.of(dead.getValue(), dead.getProperty("RECONSUMETIMES"));
  }

  static Object deadLetters(String topic) throws Exception {
    var policy = DeadLetterPolicy.builder().maxRedeliverCount(2).deadLetterTopic(topic + "-dead").build();
    var consumer = consumer(b, topic, Key_Shared).deadLetterPolicy(policy).subscribe();
    single(a, topic).send("poison");
    var seen = new ArrayList<Object>();
    for (int i = 0; i < 3; i++) {
      var message = next(consumer);
      seen.add(message.getRedeliveryCount());
      consumer.negativeAcknowledge(message);
    }
    seen.add(take(consumer(c, topic + "-dead", Shared).subscribe(), 1));
    return seen;
  }

  static Object tableViews(String topic) throws Exception {
    var producer = single(a, topic);
    for (var pair : List.of("a1", "b2", "a3")) producer.newMessage().key(pair.substring(0, 1)).value(pair).send();
    var view = b.newTableViewBuilder(Schema.STRING).topic("persistent://public/default/" + topic).create();
    var before = new TreeSet<>(view.values());
    var changed = new CountDownLatch(1);
    view.listen((key, value) -> changed.countDown());
    producer.newMessage().key("b").value(null).send();
    changed.await();
    return List.of(before, view.values());
  }

  static Object stickyRanges(String topic) throws Exception {
    var low = consumer(b, topic, Key_Shared)
        .keySharedPolicy(KeySharedPolicy.stickyHashRange().ranges(Range.of(0, 32767))).subscribe();
    var high = consumer(c, topic, Key_Shared)
        .keySharedPolicy(KeySharedPolicy.stickyHashRange().ranges(Range.of(32768, 65535))).subscribe();
    var overlap = refusal(consumer(a, topic, Key_Shared)
        .keySharedPolicy(KeySharedPolicy.stickyHashRange().ranges(Range.of(5, 6)))::subscribe);
    var producer = single(a, topic);
    for (var key : "a b c d e f g h i j k l".split(" ")) producer.newMessage().key(key).value(key).send();
    return List.of(take(low, 3), take(high, 3), overlap);
  }

  static Object patterns(String topic) throws Exception {
    single(a, topic + "-1").send("early");
    var consumer = b.newConsumer(Schema.STRING).topicsPattern("persistent://public/default/" + topic + "-\\d")
        .subscriptionName("s").subscriptionInitialPosition(SubscriptionInitialPosition.Earliest)
        .patternAutoDiscoveryPeriod(3_600, SECONDS).subscribe();
    var early = take(consumer, 1);
    single(c, topic + "-x").send("other");
    single(c, topic + "-2").send("late");
    return List.of(early, take(consumer, 1));
  }

  static Object readers(String topic) throws Exception {
    var producer = producer(a, topic).create();
    var ids = new ArrayList<>(sendBatch(producer, "0 1 2"));
    ids.addAll(sendBatch(producer, "3 4 5"));
    var builder = b.newReader(Schema.STRING).topic(topic);
    var seen = new ArrayList<String>();
    for (int at : new int[] {1, 2, 4}) seen.add(rest(builder.clone().startMessageId(ids.get(at)).create()));
    seen.add(rest(builder.clone().startMessageId(ids.get(4)).startMessageIdInclusive().create()));
    seen.add(rest(builder.clone().startMessageId(MessageId.latest).create()));
    seen.add(rest(builder.clone().startMessageId(MessageId.latest).startMessageIdInclusive().create()));
    seen.add(rest(builder.clone().startMessageFromRollbackDuration(1, HOURS).create()));
    return seen;
  }

  static Object seeks(String topic) throws Exception {
    var consumer = consumer(b, topic, Exclusive).startMessageIdInclusive().subscribe();
    var producer = producer(a, topic).create();
    sendBatch(producer, "0 1 2");
    var ids = sendBatch(producer, "3 4 5");
    take(consumer, 6);
    consumer.seek(ids.get(1));
    var fromId = take(consumer, 2);
    consumer.seek(MessageId.earliest);
    var fromStart = take(consumer, 6);
    var reader = c.newReader(Schema.STRING).topic(topic).startMessageId(MessageId.latest).create();
    reader.seek(1L);
    return List.of(fromId, fromStart, rest(reader));
  }

  static Object schemas(String topic) throws Exception {
    var order = new Order();
    order.item = "tea";
    a.newProducer(Schema.AVRO(Order.class)).topic(topic).create().send(order);
    var start = SubscriptionInitialPosition.Earliest;
    b.newProducer(Schema.AVRO(NewOrder.class)).topic(topic).create().send(new NewOrder());
    var newer = next(b.newConsumer(Schema.AVRO(NewOrder.class)).topic(topic).subscriptionName("newer")
        .subscriptionInitialPosition(start).subscribe()).getValue();
    var any = c.newConsumer(Schema.AUTO_CONSUME()).topic(topic).subscriptionName("any")
        .subscriptionInitialPosition(start).subscribe();
    var fields = List.of(next(any).getValue().getFields().size(), next(any).getValue().getFields().size());
    return List.of(newer.item, fields, refusal(c.newProducer(Schema.AVRO(Other.class)).topic(topic)::create));
  }

  static Object failover(String topic) throws Exception {
    var first = consumer(b, topic, Failover).priorityLevel(0).subscribe();
    var second = consumer(c, topic, Failover).priorityLevel(1).subscribe();
    sendBatch(producer(a, topic).enableBatching(false).create(), "0 1 2");
    first.acknowledgeCumulative(next(first));
    var otherType = refusal(consumer(a, topic, Shared)::subscribe);
    first.close();
    return List.of(take(second, 2), otherType);
  }

  static Object withoutQueue(String topic) throws Exception {
    var first = consumer(b, topic, Shared).receiverQueueSize(0).subscribe();
    var second = consumer(c, topic, Shared).receiverQueueSize(0).subscribe();
    sendBatch(producer(a, topic).enableBatching(false).create(), "0 1 2");
    return List.of(second.receive().getValue(), first.receive().getValue(), second.receive().getValue());
  }

  public static void main(String[] urls) throws Exception {
    var builder = PulsarClient.builder().enableTransaction(true);
    a = builder.clone().serviceUrl(urls[0]).build();
    b = builder.clone().serviceUrl(urls[1]).build();
    c = builder.clone().serviceUrl(urls[2]).build();
    var cases = new TreeMap<String, Case>(Map.of(
        "transactions", Flow::transactions, "transactions-in-batches", Flow::transactionsInBatches,
        "transaction-timeout", Flow::transactionTimeout, "batch-indexes", Flow::batchIndexes,
        "access-modes", Flow::accessModes, "deduplication", Flow::deduplication, "chunks", Flow::chunks,
        "retries", Flow::retries, "dead-letters", Flow::deadLetters, "table-views", Flow::tableViews));
    cases.putAll(Map.of(
        "sticky-ranges", Flow::stickyRanges, "patterns", Flow::patterns, "readers", Flow::readers, "seeks", Flow::seeks,
        "schemas", Flow::schemas, "failover", Flow::failover, "without-queue", Flow::withoutQueue,
        "refused-batch", Flow::refusedBatch));
    var threads = Executors.newCachedThreadPool();
    var run = Long.toString(System.currentTimeMillis(), 36);
    var results = new TreeMap<String, Future<Object>>();
    cases.forEach((name, each) -> results.put(name, threads.submit(() -> each.run(name + "-" + run))));
    for (var result : results.entrySet()) {
      try {
        System.out.println(result.getKey() + ": " + result.getValue().get(90, SECONDS));
      } catch (ExecutionException | TimeoutException error) {
        System.out.println(result.getKey() + ": " + error);
        error.printStackTrace();
      }
    }
    System.exit(0);
  }
}
