// Prints what RocketMQ's jars on the class path define, one item a line: "request NAME CODE", "field Header.name",
// "property NAME", "topic-attribute NAME", "group-attribute NAME", and "setting Class.name" for the members of a topic's
// and a group's configuration. Nothing of RocketMQ is named at compile time, so it runs with the jars of any version.
import java.io.File;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.jar.JarFile;

public class Catalog {
    private static final TreeSet<String> items = new TreeSet<>();

    public static void main(String[] arguments) throws Exception {
        for (String name : classNames()) {
            String simple = name.substring(name.lastIndexOf('.') + 1);
            switch (simple) {
                case "RequestCode" -> requests(load(name));
                case "MessageConst" -> properties(load(name));
                case "TopicAttributes" -> attributes("topic-attribute", load(name));
                case "SubscriptionGroupAttributes" -> attributes("group-attribute", load(name));
                case "TopicConfig", "SubscriptionGroupConfig" -> members("setting", load(name));
                default -> {
                    if (simple.contains("Header") && isHeader(load(name))) {
                        members("field", load(name));
                    }
                }
            }
        }
        items.forEach(System.out::println);
    }

    private static List<String> classNames() throws Exception {
        List<String> names = new ArrayList<>();
        for (String path : System.getProperty("java.class.path").split(File.pathSeparator)) {
            if (!new File(path).getName().startsWith("rocketmq-")) {
                continue;
            }
            try (JarFile jar = new JarFile(path)) {
                jar.stream().map(entry -> entry.getName())
                    .filter(name -> name.startsWith("org/apache/rocketmq/") && name.endsWith(".class") && !name.contains("$"))
                    .forEach(name -> names.add(name.substring(0, name.length() - ".class".length()).replace('/', '.')));
            }
        }
        return names;
    }

    private static Class<?> load(String name) throws Exception {
        return Class.forName(name, false, Catalog.class.getClassLoader());
    }

    private static boolean isHeader(Class<?> type) throws Exception {
        return load("org.apache.rocketmq.remoting.CommandCustomHeader").isAssignableFrom(type);
    }

    private static void requests(Class<?> type) throws Exception {
        for (Field field : type.getFields()) {
            items.add("request " + field.getName() + " " + field.get(null));
        }
    }

    private static void properties(Class<?> type) throws Exception {
        for (Field field : type.getFields()) {
            if (field.getName().startsWith("PROPERTY_") || field.getName().equals("DUP_INFO")) {
                items.add("property " + field.get(null));
            }
        }
        for (Object name : (Iterable<?>) type.getField("STRING_HASH_SET").get(null)) {
            items.add("property " + name);
        }
    }

    private static void attributes(String kind, Class<?> type) throws Exception {
        for (Object name : ((Map<?, ?>) type.getField("ALL").get(null)).keySet()) {
            items.add(kind + " " + name);
        }
    }

    // An inherited member is listed once, under the class that declares it.
    private static void members(String kind, Class<?> type) {
        for (Field field : type.getDeclaredFields()) {
            if (!Modifier.isStatic(field.getModifiers())) {
                items.add(kind + " " + type.getSimpleName() + "." + field.getName());
            }
        }
    }
}
