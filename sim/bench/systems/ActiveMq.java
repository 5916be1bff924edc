import org.apache.activemq.broker.BrokerService;

/** Runs ActiveMQ Classic with its default store, KahaDB, which syncs each write. Arguments: PORT FOLDER [STOMP_PORT]. */
public class ActiveMq {
  public static void main(String[] args) throws Exception {
    var broker = new BrokerService();
    broker.setUseJmx(false);
    broker.setDataDirectory(args[1]);
    // As in the configuration file that ActiveMQ comes with.
    broker.getSystemUsage().getMemoryUsage().setPercentOfJvmHeap(70);
    broker.addConnector("tcp://127.0.0.1:" + args[0]);
    if (args.length > 2) broker.addConnector("stomp://127.0.0.1:" + args[2]);
    broker.start();
    broker.waitUntilStopped();
  }
}
