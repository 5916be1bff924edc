// Runs one of Kafka's tools for each line of input, because starting Java takes longer than most commands.
// A line has the class and its arguments. The answer is one line with the exit code and the output.
import java.io.*;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.common.utils.Exit;

public class Scripts {
  public static void main(String[] none) throws Exception {
    var input = new BufferedReader(new InputStreamReader(System.in));
    var answers = System.out;
    for (String line; (line = input.readLine()) != null; ) {
      var words = line.split(" ");
      var output = new ByteArrayOutputStream();
      var printer = new PrintStream(output, true);
      System.setOut(printer);
      System.setErr(printer);
      System.setIn(new ByteArrayInputStream("tea\nmilk\n".getBytes()));
      var exit = new CompletableFuture<Integer>();
      Exit.setExitProcedure((code, message) -> {
        exit.complete(code);
        while (true) java.util.concurrent.locks.LockSupport.park();
      });
      Exit.setShutdownHookAdder((name, hook) -> {});
      new Thread(() -> {
        try {
          var main = Class.forName(words[0]).getMethod("main", String[].class);
          main.invoke(null, (Object) Arrays.copyOfRange(words, 1, words.length));
          exit.complete(0);
        } catch (Exception error) {
          printer.println(error.getCause() == null ? error : error.getCause());
          exit.complete(1);
        }
      }).start();
      int code = exit.completeOnTimeout(124, 90, TimeUnit.SECONDS).get();
      answers.println(code + " " + output.toString().replaceAll("\\s+", " ").trim());
    }
    Runtime.getRuntime().halt(0);
  }
}
