import java.util.*;
import java.util.concurrent.*;
import org.apache.pulsar.client.admin.*;
import org.apache.pulsar.client.api.*;
import org.apache.pulsar.common.policies.data.*;

/** Manages one tenant through three admin URLs, and prints what it sees. Pulsar 4.0.7 yields the same lines. */
public class Admin {
  interface Action {
    void run() throws Exception;
  }

  static PulsarAdmin a, b, c;
  static PulsarClient client;
  static String tenant, namespace;

  public static void main(String[] args) throws Exception {
    a = PulsarAdmin.builder().serviceHttpUrl(args[0]).build();
    b = PulsarAdmin.builder().serviceHttpUrl(args[1]).build();
    c = PulsarAdmin.builder().serviceHttpUrl(args[2]).build();
    // With an HTTP address, the client also looks its topics up over HTTP.
    client = PulsarClient.builder().serviceUrl(args[1]).build();
    tenant = args[3];
    namespace = tenant + "/shop";
    try {
      tenants();
      subscriptions();
      partitions();
      policies();
      deletion();
    } catch (Throwable error) {
      error.printStackTrace();
      System.exit(1);
    }
    System.exit(0);
  }

  static void tenants() throws Exception {
    var info = TenantInfo.builder().allowedClusters(new HashSet<>(a.clusters().getClusters())).build();
    a.tenants().createTenant(tenant, info);
    status("the tenant again", () -> b.tenants().createTenant(tenant, info));
    b.namespaces().createNamespace(namespace);
    say("namespaces", c.namespaces().getNamespaces(tenant));
  }

  static void subscriptions() throws Exception {
    String topic = topic("new orders"), name = "my sub+1";
    status("stats of no topic", () -> a.topics().getStats(topic));
    a.topics().createSubscription(topic, name, MessageId.earliest);
    status("the subscription again", () -> b.topics().createSubscription(topic, name, MessageId.latest));
    say("subscriptions", c.topics().getSubscriptions(topic));
    var producer = client.newProducer().topic(topic).producerName("till").enableBatching(false).create();
    var ids = new ArrayList<MessageId>();
    for (int i = 0; i < 6; i++)
      ids.add(producer.newMessage().key("k" + i).property("n", "v" + i).value(("m" + i).getBytes()).send());
    say("the last id is the last receipt", c.topics().getLastMessageId(topic).compareTo(ids.get(5)) == 0);
    a.topics().skipMessages(topic, name, 2);
    say("after skipping 2", backlog(topic, name));
    for (var message : c.topics().peekMessages(topic, name, 2))
      say("peeked", new String(message.getData()) + " " + message.getKey() + " " + message.getProperty("n"));
    b.topics().resetCursor(topic, name, ids.get(1));
    say("after a reset to m1", backlog(topic, name));
    b.topics().resetCursor(topic, name, ids.get(1), true);
    say("after a reset behind m1", backlog(topic, name));
    a.topics().expireMessages(topic, name, ids.get(3), false);
    await("after expiring up to m3", () -> backlog(topic, name), 2L);
    a.topics().skipAllMessages(topic, name);
    say("after skipping all", backlog(topic, name));
    b.topics().resetCursor(topic, name, 1);
    say("after a reset by time", backlog(topic, name));
    var consumer = client.newConsumer().topic(topic).subscriptionName(name).consumerName("packer")
        .subscriptionType(SubscriptionType.Shared).isAckReceiptEnabled(true).subscribe();
    consumer.acknowledge(consumer.receive());
    for (int i = 1; i < 6; i++) consumer.receive();
    var stats = c.topics().getStats(topic);
    var subscription = stats.getSubscriptions().get(name);
    say("topic", stats.getMsgInCounter() + " " + (stats.getStorageSize() > 0));
    say("producer", stats.getPublishers().get(0).getProducerName() + " " + stats.getPublishers().get(0).getAccessMode());
    say("subscription", subscription.getType() + " " + subscription.isDurable() + " " + subscription.getMsgBacklog());
    var its = subscription.getConsumers().get(0);
    say("consumer", its.getConsumerName() + " " + its.getUnackedMessages() + " " + its.getClientVersion());
    status("deleting a subscription in use", () -> a.topics().deleteSubscription(topic, name));
    status("deleting a topic in use", () -> a.topics().delete(topic));
    status("skipping in no subscription", () -> a.topics().skipMessages(topic, "none", 1));
    say("terminated at the last receipt", a.topics().terminateTopicAsync(topic).get().compareTo(ids.get(5)) == 0);
    try {
      producer.send(new byte[1]);
    } catch (PulsarClientException error) {
      say("sending afterwards", error.getClass().getSimpleName());
    }
    consumer.close();
    producer.close();
    a.topics().unload(topic);
    b.topics().deleteSubscription(topic, name);
    status("deleting it again", () -> c.topics().deleteSubscription(topic, name));
    c.topics().delete(topic);
  }

  static void partitions() throws Exception {
    String topic = topic("parts");
    a.topics().createPartitionedTopic(topic, 2);
    b.topics().createSubscription(topic, "s", MessageId.latest);
    try (var producer = client.newProducer().topic(topic).enableBatching(false).create()) {
      for (int i = 0; i < 6; i++) producer.send(new byte[1]);
    }
    var stats = c.topics().getPartitionedStats(topic, true);
    say("partitioned", stats.getMetadata().partitions + " " + stats.getSubscriptions().get("s").getMsgBacklog());
    say("partitions", new TreeSet<>(stats.getPartitions().keySet()));
    status("stats of the whole topic", () -> a.topics().getStats(topic));
    status("skipping in the whole topic", () -> a.topics().skipMessages(topic, "s", 1));
    a.topics().skipMessages(topic + "-partition-1", "s", 1);
    say("partition 1 after skipping 1", backlog(topic + "-partition-1", "s"));
    b.namespaces().clearNamespaceBacklog(namespace);
    say("after clearing the namespace", backlog(topic + "-partition-0", "s"));
    say("terminated partitions", new TreeSet<>(a.topics().terminatePartitionedTopic(topic).keySet()));
    b.namespaces().unsubscribeNamespace(namespace, "s");
    say("subscriptions", c.topics().getSubscriptions(topic));
    c.topics().deletePartitionedTopic(topic);
  }

  static void policies() throws Exception {
    a.namespaces().setRetention(namespace, new RetentionPolicies(10, 100));
    await("retention", () -> b.namespaces().getRetention(namespace), new RetentionPolicies(10, 100));
    a.namespaces().setNamespaceMessageTTL(namespace, 60);
    await("time to live", () -> c.namespaces().getNamespaceMessageTTL(namespace), 60);
    var policy = BacklogQuota.RetentionPolicy.producer_exception;
    a.namespaces().setBacklogQuota(namespace, BacklogQuota.builder().limitSize(1024).retentionPolicy(policy).build());
    await("backlog quotas", () -> b.namespaces().getBacklogQuotaMap(namespace).size(), 1);
    a.namespaces().setDeduplicationStatus(namespace, true);
    await("deduplication", () -> c.namespaces().getDeduplicationStatus(namespace), true);
  }

  static void deletion() throws Exception {
    a.topics().createNonPartitionedTopic(topic("left"));
    status("deleting a tenant with a namespace", () -> a.tenants().deleteTenant(tenant));
    status("deleting a namespace with a topic", () -> a.namespaces().deleteNamespace(namespace));
    b.topics().delete(topic("left"), true);
    b.namespaces().deleteNamespace(namespace);
    b.tenants().deleteTenant(tenant);
    await("the tenant is listed", () -> c.tenants().getTenants().contains(tenant), false);
  }

  static String topic(String name) {
    return "persistent://" + namespace + "/" + name;
  }

  static long backlog(String topic, String name) throws Exception {
    return c.topics().getStats(topic, true).getSubscriptions().get(name).getMsgBacklog();
  }

  static void await(String what, Callable<Object> read, Object expected) throws Exception {
    for (int i = 0; i < 400 && !expected.equals(read.call()); i++) Thread.sleep(50);
    say(what, read.call());
  }

  static void status(String what, Action action) throws Exception {
    try {
      action.run();
      say(what, "done");
    } catch (PulsarAdminException error) {
      say(what, error.getStatusCode());
    }
  }

  static void say(String what, Object value) {
    System.out.println(what + ": " + value);
  }
}
