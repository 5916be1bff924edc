import java.io.*;
import java.nio.charset.StandardCharsets;
import java.util.*;
import org.apache.activemq.command.ActiveMQMessage;
import org.apache.activemq.filter.*;
import org.apache.activemq.selector.SelectorParser;

/** Reads messages and selectors from main.ts, and prints for each selector which messages ActiveMQ selects. */
public class Evaluate {
  public static void main(String[] args) throws Exception {
    var input = new BufferedReader(new InputStreamReader(System.in));
    var sets = Map.of("typed", new ArrayList<ActiveMQMessage>(), "untyped", new ArrayList<ActiveMQMessage>());
    ActiveMQMessage message = null;
    for (String line; (line = input.readLine()) != null; ) {
      String[] parts = line.split(" ", -1);
      String text = new String(Base64.getDecoder().decode(parts[parts.length - 1]), StandardCharsets.UTF_8);
      switch (parts[0]) {
        case "message" -> sets.get(text).add(message = new ActiveMQMessage());
        case "field" -> setField(message, parts[1], text);
        case "property" -> message.setProperty(parts[1], valueOf(parts[2], text));
        default -> System.out.println(resultOf(text, sets.get(parts[1])));
      }
    }
  }

  static void setField(ActiveMQMessage message, String name, String text) {
    switch (name) {
      case "priority" -> message.setPriority(Byte.parseByte(text));
      case "isPersistent" -> message.setPersistent(Boolean.parseBoolean(text));
      case "timestamp" -> message.setTimestamp(Long.parseLong(text));
      case "expiration" -> message.setExpiration(Long.parseLong(text));
      case "correlationId" -> message.setCorrelationId(text);
      case "type" -> message.setType(text);
      case "groupId" -> message.setGroupID(text);
      default -> message.setGroupSequence(Integer.parseInt(text));
    }
  }

  static Object valueOf(String type, String text) {
    return switch (type) {
      case "boolean" -> (Object) Boolean.valueOf(text);
      case "byte" -> (Object) Byte.valueOf(text);
      case "short" -> (Object) Short.valueOf(text);
      case "int" -> (Object) Integer.valueOf(text);
      case "long" -> (Object) Long.valueOf(text);
      case "float" -> (Object) Float.valueOf(text);
      case "double" -> (Object) Double.valueOf(text);
      default -> text;
    };
  }

  static String resultOf(String selector, List<ActiveMQMessage> messages) {
    BooleanExpression expression;
    try {
      expression = SelectorParser.parse(selector);
    } catch (Exception error) {
      return "invalid";
    }
    long bits = 0;
    for (var message : messages) bits = bits << 1 | (matches(expression, message) ? 1 : 0);
    return Long.toHexString(bits);
  }

  /** The broker does not deliver a message for which the selector throws. */
  static boolean matches(BooleanExpression expression, ActiveMQMessage message) {
    var context = new NonCachedMessageEvaluationContext();
    context.setMessageReference(message);
    try {
      return expression.matches(context);
    } catch (Exception error) {
      return false;
    }
  }
}
