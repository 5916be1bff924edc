import java.io.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.function.Consumer;

/**
 * Reads lines of `ID declare|send|consume|stop KIND NAME [BODY]`, and answers each with `done ID`. Prints
 * `got NAME BODY` for each message that a consumer receives. Any error ends the program.
 */
abstract class Commands {
  /** Completes when the server has confirmed the message. */
  abstract CompletableFuture<?> send(String kind, String name, String body) throws Exception;

  /** Starts a durable consumer that acknowledges each message. */
  abstract AutoCloseable consume(String kind, String name, Consumer<String> onBody) throws Exception;

  void run() {
    var input = new BufferedReader(new InputStreamReader(System.in), 1 << 16);
    var consumers = new HashMap<String, AutoCloseable>();
    try {
      for (String line; (line = input.readLine()) != null; ) {
        var words = line.split(" ", 5);
        String kind = words[2], name = words[3];
        CompletableFuture<?> done = CompletableFuture.completedFuture(null);
        switch (words[1]) {
          case "declare" -> consume(kind, name, body -> {}).close();
          case "send" -> done = send(kind, name, words[4]);
          case "consume" -> consumers.put(name, consume(kind, name, body -> System.out.println("got " + name + " " + body)));
          default -> consumers.remove(name).close();
        }
        var answer = "done " + words[0];
        done.thenRun(() -> System.out.println(answer)).exceptionally(Commands::exit);
      }
      System.exit(0);
    } catch (Exception error) {
      exit(error);
    }
  }

  static Void exit(Throwable error) {
    System.err.println(error);
    System.exit(1);
    return null;
  }
}
