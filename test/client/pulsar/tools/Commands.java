import java.io.*;
import java.net.URI;
import java.net.http.*;
import java.util.*;
import org.apache.pulsar.admin.cli.PulsarAdminTool;
import picocli.CommandLine;
import picocli.CommandLine.Model.*;

/**
 * Runs every command of pulsar-admin, and prints its name, its exit code and its first error. The arguments are the
 * admin URL, and a file whose lines are a pattern for commands, a tab, and their arguments. The other arguments that a
 * command requires are made up. Before each command, a request to /next returns values for NS and LEDGER.
 */
public class Commands extends PulsarAdminTool {
  Commands(Properties properties) throws Exception {
    super(properties);
  }

  public static void main(String[] args) throws Exception {
    var properties = new Properties();
    properties.put("webServiceUrl", args[0]);
    var given = java.nio.file.Files.readAllLines(java.nio.file.Path.of(args[1]));
    var tool = new Commands(properties);
    var http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    var out = System.out;
    for (var group : new LinkedHashSet<>(tool.commander.getSubcommands().values()))
      for (var command : new LinkedHashSet<>(group.getSubcommands().values())) {
        var name = group.getCommandName() + " " + command.getCommandName();
        var next = HttpRequest.newBuilder(URI.create(args[0] + "/next/" + name.replace(' ', '/'))).build();
        var names = (http.send(next, HttpResponse.BodyHandlers.ofString()).body() + " 0").split(" ");
        var line = given.stream().filter(each -> name.matches(each.split("\t")[0])).findFirst();
        var text = name + " " + argumentsOf(command, line.map(each -> each.split("\t", -1)[1]).orElse(""));
        var errors = new ByteArrayOutputStream();
        System.setOut(new PrintStream(OutputStream.nullOutputStream()));
        System.setErr(new PrintStream(errors, true));
        tool.commander.setErr(new PrintWriter(errors, true)).setOut(new PrintWriter(System.out));
        var isDone = tool.run(text.replace("NS", names[0]).replace("LEDGER", names[1]).trim().split(" +"));
        out.println(name + "\t" + isDone + "\t" + text + "\t" + errors.toString().strip().split("\n")[0]);
      }
    System.exit(0);
  }

  /** A text that begins with = is complete. */
  static String argumentsOf(CommandLine command, String given) {
    if (given.startsWith("=")) return given.substring(1);
    var words = new ArrayList<>(List.of(given.split(" ")));
    for (var option : command.getCommandSpec().options())
      if (option.required() && Collections.disjoint(words, List.of(option.names())))
        words.add(option.longestName() + (option.arity().max() == 0 ? "" : " " + valueOf(option, option.longestName())));
    var positional = command.getCommandSpec().positionalParameters().stream().filter(ArgSpec::required);
    return String.join(" ", positional.map(each -> valueOf(each, each.description()[0])).toList()) + " " + String.join(" ", words);
  }

  static String valueOf(ArgSpec argument, String about) {
    var type = argument.auxiliaryTypes()[0];
    if (type.isEnum()) return type.getEnumConstants()[0].toString();
    if (type == Boolean.class || type == boolean.class) return "true";
    var text = about.toLowerCase();
    if (text.contains("namespace/topic") || text.matches("(--)?topic.*")) return "persistent://NS/t";
    if (text.contains("tenant/namespace")) return "NS";
    if (text.contains("cluster")) return "standalone";
    if (text.contains("sub") && type == String.class) return "s";
    if (text.contains("role")) return "ann";
    if (text.contains("tenant")) return "public";
    if (text.contains("bundle")) return "0x00000000_0xffffffff";
    if (text.contains("time") && type != int.class && type != Integer.class) return "60s";
    return "1";
  }
}
