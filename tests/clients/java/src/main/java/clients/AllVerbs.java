package clients;

import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.commons.cli.Option;
import org.apache.commons.cli.Options;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.common.MQVersion;
import org.apache.rocketmq.tools.command.SubCommand;

/**
 * Every verb of Java's mqadmin has its effect or is told why not, and the C mqadmin has the same verbs, options and
 * column heads. The commands and what they must print are in resources/verbs.txt. Needs one group of three replicas.
 */
final class AllVerbs implements Job {
    private static final boolean VERSION_5 = MQVersion.getVersionDesc(MQVersion.CURRENT_VERSION).startsWith("V5");
    private static final Pattern STEP = Pattern.compile("(?m)^(?:([a-z45 ]+): )?(\\w.*)((?:\n    .*)*)");
    private static final Pattern HEAD = Pattern.compile("(?<!\\S)#[A-Za-z]\\S*( [A-Z][a-zA-Z]*\\b)*");
    private static final int UNTIL_S = 20;
    /** Options and columns that only one of the programs has; docs/compatibility.md says why. */
    private static final Set<String> DIFFERENCES = Set.of("printMsg -l", "queryMsgByOffset -r", "queryMsgById -u",
        "queryMsgByKey -l", "queryMsgByKey #IndexKey", "consumerStatus #ClientId", "consumerStatus #Consumer Pop Detail",
        "consumerStatus #User Consume Info", "updateStaticTopic -mf", "updateStaticTopic -fr", "remappingStaticTopic -mf",
        "remappingStaticTopic -fr", "consumerConnection #User");

    private record Step(List<String> tags, String command, List<String> patterns) {
        boolean isFor(Mqadmin program) {
            return !tags.contains(VERSION_5 ? "4" : "5") && !tags.contains(program == Mqadmin.C ? "java" : "c");
        }

        boolean fails() {
            return patterns.stream().anyMatch(pattern -> pattern.startsWith("fails "));
        }
    }

    private final Map<String, String> values = new HashMap<>();
    private final Set<String> ranInJava = new HashSet<>();
    private final Set<String> refusedInC = new HashSet<>();
    private final List<String> faults = new ArrayList<>();
    private Env env;
    private int names;

    @Override
    public boolean alone() {
        return true;
    }

    @Override
    public int timeoutSeconds() {
        return 300;
    }

    @Override
    public String run(Env given) throws Exception {
        env = given;
        prepare();
        byte[] script = AllVerbs.class.getResourceAsStream("/verbs.txt").readAllBytes();
        for (String paragraph : new String(script, StandardCharsets.UTF_8).split("\n\n")) {
            List<Step> steps = STEP.matcher(paragraph).results().map(AllVerbs::step).toList();
            Map<Step, List<String>> javaHeads = play(Mqadmin.JAVA, steps);
            play(Mqadmin.C, steps).forEach((step, heads) -> compareHeads(step, javaHeads.get(step), heads));
        }
        List<SubCommand> verbs = Mqadmin.javaVerbs();
        for (SubCommand verb : verbs) {
            note(ranInJava.contains(verb.commandName()), "%s is not in verbs.txt", verb.commandName());
            compareOptions(verb);
        }
        note(ranInJava.size() == verbs.size(), "verbs.txt has %d verbs, and Java's program %d", ranInJava.size(), verbs.size());
        Env.check(faults.isEmpty(), "%d faults: %s", faults.size(), String.join("\n", faults));
        return verbs.size() + " verbs";
    }

    private static Step step(MatchResult text) {
        List<String> tags = text.group(1) == null ? List.of() : List.of(text.group(1).split(" "));
        return new Step(tags, text.group(2), text.group(3).lines().skip(1).map(String::strip).toList());
    }

    /** Short, because tables cut names at 32 characters. */
    private String newName() {
        return String.format("v%08x-%03d", env.name("").hashCode(), names++);
    }

    private void prepare() throws Exception {
        String topic = env.makeTopic(newName(), 1);
        String traces = env.makeTopic(newName(), 1);
        String group = newName();
        DefaultMQProducer producer = env.started(new DefaultMQProducer(newName(), true, traces));
        Env.sendOk(producer, Env.message(topic, "other", "m0"));
        SendResult sent = Env.sendOk(producer, Env.message(topic, "tag", "m1"));
        Env.sendOk(producer, Env.message(topic, "tag", "m2"));
        var consumer = env.pushConsumer(group);
        consumer.subscribe(topic, "tag");
        consumer.registerMessageListener((MessageListenerConcurrently) (all, context) -> ConsumeConcurrentlyStatus.CONSUME_SUCCESS);
        consumer.start();
        values.putAll(Map.of("TOPIC", topic, "TRACES", traces, "GROUP", group, "PRODUCERS", producer.getProducerGroup(),
            "ID", sent.getOffsetMsgId(), "UNIQUE", sent.getMsgId(), "NAMESRV", Env.NAMESRV_ADDR.split(";")[0]));
        var admin = env.admin();
        env.await("three replicas and the consumer", UNTIL_S, () -> {
            var broker = admin.examineTopicRouteInfo(topic).getBrokerDatas().get(0);
            var addresses = broker.getBrokerAddrs();
            var client = admin.examineConsumerConnectionInfo(group).getConnectionSet().iterator().next();
            values.putAll(Map.of("CLUSTER", broker.getCluster(), "BROKER", broker.getBrokerName(), "LEADER", addresses.get(0L),
                "FOLLOWER", addresses.get(Collections.max(addresses.keySet())), "CLIENT", client.getClientId()));
            String self = admin.getBrokerConfig(addresses.get(0L)).getProperty("dLegerSelfId");
            values.put("NUMBER", Integer.toString(Integer.parseInt(self.substring(1)) + 1));
            consumer.getDefaultMQPushConsumerImpl().persistConsumerOffset(); // by itself only after 10 s
            return addresses.size() == 3 && admin.examineConsumeStats(group, topic).computeTotalDiff() == 0;
        });
    }

    private String fill(String text) {
        return Pattern.compile("\\$([A-Z]+)").matcher(text)
            .replaceAll(name -> Matcher.quoteReplacement(values.get(name.group(1))));
    }

    private void note(boolean holds, String format, Object... args) {
        if (!holds) {
            faults.add(String.format(format, args));
        }
    }

    /** Runs a paragraph; returns the column heads that each step has printed. */
    private Map<Step, List<String>> play(Mqadmin program, List<Step> steps) throws Exception {
        values.put("NEW", newName());
        values.put("DIR", Path.of(System.getProperty("user.home"), values.get("NEW")).toString());
        Map<Step, List<String>> heads = new HashMap<>();
        for (Step step : steps.stream().filter(step -> step.isFor(program)).toList()) {
            try {
                env.await(step.command, step.tags.contains("until") ? UNTIL_S : 0, () -> {
                    Mqadmin.Output output = perform(program, step);
                    check(program, step, output);
                    heads.put(step, HEAD.matcher(output.text()).results().map(MatchResult::group).distinct()
                        .filter(head -> !DIFFERENCES.contains(step.command.split(" ")[0] + " " + head)).toList());
                    return true;
                });
            } catch (AssertionError e) {
                note(false, "%s %s: %s", program, step.command, e.getCause().getMessage());
            }
        }
        return heads;
    }

    private Mqadmin.Output perform(Mqadmin program, Step step) throws Exception {
        List<String> words = List.of(step.command.split(" ")).stream().map(this::fill).toList();
        String verb = words.get(0);
        if (verb.equals("write")) {
            Files.createDirectories(Path.of(values.get("DIR")));
            Files.writeString(Path.of(words.get(1)), words.get(2));
        }
        if (verb.equals("write") || verb.equals("read")) {
            return new Mqadmin.Output(Files.readString(Path.of(words.get(1))), false);
        }
        if (program == Mqadmin.JAVA) {
            ranInJava.add(verb);
        } else if (step.fails()) {
            refusedInC.add(verb);
        }
        return program.run(env, words);
    }

    private void check(Mqadmin program, Step step, Mqadmin.Output output) {
        String text = output.text().replaceAll("\\s+", " ");
        // Some of Java's verbs report a failure without the exception.
        Env.check(output.failed() == step.fails() || step.fails() && program == Mqadmin.JAVA, "%s: %.300s",
            output.failed() ? "failed" : "did not fail", text);
        for (String pattern : step.patterns) {
            boolean found = Pattern.compile(fill(pattern.replaceFirst("^(not|fails) ", ""))).matcher(text).find();
            Env.check(found != pattern.startsWith("not "), "wanted \"%s\", got: %.300s", pattern, text);
        }
    }

    /** The C program has the columns of 5.x, not those of 4.9, and may add some behind them. */
    private void compareHeads(Step step, List<String> java, List<String> c) {
        if (VERSION_5 && java != null && !step.fails()) {
            note(Collections.indexOfSubList(c, java) == 0, "%s: columns %s in Java, %s in C", step.command, java, c);
        }
    }

    /** Long names count as 5.x spells them, but for case and for those with a blank, like "print log". */
    private static String helpPattern(Option option) {
        String letter = option.getOpt() != null && option.getOpt().length() == 1 ? option.getOpt() : ".";
        String name = option.getLongOpt().strip();
        return " -" + letter + ",--" + (VERSION_5 && !name.contains(" ") ? "(?i)" + name + " " : "");
    }

    private void compareOptions(SubCommand verb) throws Exception {
        String name = verb.commandName();
        Mqadmin.Output help = Mqadmin.C.run(env, List.of(name, "-h"));
        if (help.failed()) {
            note(refusedInC.contains(name), "C has no verb %s", name);
            return;
        }
        for (Object item : verb.buildCommandlineOptions(new Options()).getOptions()) {
            Option option = (Option) item;
            String wanted = helpPattern(option);
            String line = help.text().lines().filter(Pattern.compile(wanted).asPredicate()).findFirst().orElse(null);
            note(line != null || DIFFERENCES.contains(name + " -" + option.getOpt()), "C %s lacks%s", name, wanted);
            note(line == null || option.isRequired() || !line.endsWith("(required)"), "only C %s requires%s", name, wanted);
        }
    }
}
