import java.util.List;
import org.apache.activemq.broker.BrokerService;
import org.apache.activemq.broker.region.policy.PolicyEntry;
import org.apache.activemq.broker.region.policy.PolicyMap;

/** Runs ActiveMQ Classic with its data in the given folder, and prints its URL. */
public class Broker {
  public static void main(String[] args) throws Exception {
    var broker = new BrokerService();
    broker.setUseJmx(false);
    broker.setDataDirectory(args[0]);
    broker.setSchedulerSupport(true);
    broker.getSystemUsage().getMemoryUsage().setLimit(128 << 20);
    broker.getSystemUsage().getStoreUsage().setLimit(1 << 30);
    broker.getSystemUsage().getTempUsage().setLimit(1 << 30);
    // A peer delivers by priority with --no-strict, and ActiveMQ with this policy.
    var byPriority = new PolicyEntry();
    byPriority.setQueue("*.priority");
    byPriority.setPrioritizedMessages(true);
    // A peer always puts a returned message back in its place, and ActiveMQ only with this policy.
    var inOrder = new PolicyEntry();
    inOrder.setStrictOrderDispatch(true);
    var policies = new PolicyMap();
    policies.setDefaultEntry(inOrder);
    policies.setPolicyEntries(List.of(byPriority));
    broker.setDestinationPolicy(policies);
    var connector = broker.addConnector("tcp://127.0.0.1:0");
    broker.start();
    broker.waitUntilStarted();
    System.out.println("tcp://127.0.0.1:" + connector.getServer().getSocketAddress().getPort());
    broker.waitUntilStopped();
  }
}
