import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.List;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;
import org.apache.avro.SchemaValidationException;
import org.apache.avro.SchemaValidatorBuilder;

/** Reads a reader's and a writer's schema from each line, and prints the verdicts of Avro's two checkers as y or n. */
public class Compare {
  public static void main(String[] args) {
    new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> {
      String[] texts = line.split("\t");
      Schema reader = new Schema.Parser().parse(texts[0]);
      Schema writer = new Schema.Parser().parse(texts[1]);
      System.out.println((isCompatible(reader, writer) ? "y" : "n") + (isValid(reader, writer) ? "y" : "n"));
    });
  }

  static boolean isCompatible(Schema reader, Schema writer) {
    try {
      return SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType()
          == SchemaCompatibility.SchemaCompatibilityType.COMPATIBLE;
    } catch (RuntimeException ambiguousAlias) {
      return false;
    }
  }

  /** The check that Pulsar's brokers make. It throws if an alias renames a field of a record that has a default. */
  static boolean isValid(Schema reader, Schema writer) {
    try {
      new SchemaValidatorBuilder().canReadStrategy().validateLatest().validate(reader, List.of(writer));
      return true;
    } catch (SchemaValidationException | RuntimeException refusal) {
      return false;
    }
  }
}
