package clients;

import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.consumer.MessageSelector;
import org.apache.rocketmq.client.consumer.PullResult;
import org.apache.rocketmq.client.exception.MQBrokerException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.filter.expression.EvaluationContext;
import org.apache.rocketmq.filter.expression.Expression;
import org.apache.rocketmq.filter.expression.MQFilterException;
import org.apache.rocketmq.filter.parser.SelectorParser;

/**
 * Random conditions on 10,000 random messages: the broker refuses the same conditions, and passes the same messages, as
 * RocketMQ's own evaluator (rocketmq-filter), unless that fails at a number which is no int. Every 50th condition meets
 * all messages, the others the last 200. SQL_CONDITIONS says how many there are, SQL_SEED which.
 */
final class SqlReference implements Job {
    private static final int MESSAGES = 10_000;
    private static final int FEW = 200;
    private static final int SUBSCRIPTION_PARSE_FAILED = 23;
    private static final int CONDITIONS = Integer.parseInt(Env.setting("SQL_CONDITIONS", "1000"));
    private static final String NAMES = "a|b|c|A|$d_1|note";
    private static final String PLAIN_VALUES = "0|1|2|5|7|-1|-5|10";
    private static final String ODD_VALUES = "+5|005|-0|5.0|2.5|.5|5.| 5|5 |1e1|1E+1|1e|5f|2.5D|5L|0x5|0x1p1|0x1.4p2f|-0.0|NaN|-NaN|"
        + "nan|Infinity|-Infinity|inf|1e999|1e-999|--5|+|.|2147483647|2147483648|-2147483648|-2147483649|9007199254740993|"
        + "9223372036854775807|9223372036854775808|-9223372036854775808|true|TRUE|false|abc|ab|bc|it's|\u4e2d\u6587";
    private static final String NUMBERS = "0|1|2|5|7|10|5L|5.0|2.5|.5|5.|1e1|25E-1|2147483647|2147483648|9007199254740992.0|"
        + "9007199254740993|9223372036854775807";
    private static final String STRINGS = "'5'|'1'|'0'|'2.5'|''|'abc'|'b'|'ab'|'true'|'it''s'|'\u4e2d'|'-'";

    private final Random random = new Random(Long.parseLong(Env.setting("SQL_SEED", "1")));

    private record Properties(Map<String, Object> keyValues) implements EvaluationContext {
        @Override
        public Object get(String name) {
            return keyValues.get(name);
        }
    }

    @Override
    public int timeoutSeconds() {
        return 120 + CONDITIONS / 20;
    }

    @Override
    public String run(Env env) throws Exception {
        DefaultMQProducer producer = env.producer();
        MessageQueue queue = producer.fetchPublishMessageQueues(env.topic("t", 1)).get(0);
        List<Properties> sent = send(producer, queue);
        DefaultMQPullConsumer consumer = new DefaultMQPullConsumer(env.name("g"));
        consumer.setNamesrvAddr(Env.NAMESRV_ADDR);
        consumer.setInstanceName(env.name("puller"));
        consumer.start();
        env.defer(consumer::shutdown);
        // The client sends no condition to a broker whose version it has not learnt from a heartbeat.
        consumer.maxOffset(queue);
        env.await("all messages can be pulled", 40, () -> {
            consumer.getDefaultMQPullConsumerImpl().getRebalanceImpl().getmQClientFactory().sendHeartbeatToAllBrokerWithLock();
            return pulled(consumer, queue, "TRUE", 0).cardinality() == MESSAGES;
        });
        int refused = 0;
        int dividing = 0;
        for (int i = 0; i < CONDITIONS; i++) {
            String condition = condition(random.nextInt(4));
            int from = i % 50 == 0 ? 0 : MESSAGES - FEW;
            BitSet unjudged = new BitSet();
            BitSet want = judged(sent, condition, from, unjudged);
            BitSet got = pulled(consumer, queue, condition, from);
            Env.check((want == null) == (got == null), "only %s refuses %s", got == null ? "the broker" : "RocketMQ", condition);
            if (want == null) {
                refused++;
                continue;
            }
            got.xor(want);
            got.andNot(unjudged);
            got.stream().forEach(n -> Env.check(false, "RocketMQ says %s of %s for %s", want.get(n), sent.get(n), condition));
            dividing += !want.isEmpty() && want.cardinality() < MESSAGES - from ? 1 : 0;
        }
        Env.check(refused > 0 && dividing > CONDITIONS / 3, "dull conditions: %d refused, %d dividing", refused, dividing);
        return CONDITIONS + " conditions agree: " + refused + " refused, " + dividing + " pass some messages and not all";
    }

    private List<Properties> send(DefaultMQProducer producer, MessageQueue queue) throws Exception {
        List<Properties> sent = new ArrayList<>();
        List<Message> batch = new ArrayList<>();
        while (sent.size() < MESSAGES) {
            Message message = new Message(queue.getTopic(), new byte[1]);
            for (String name : NAMES.split("\\|")) {
                if (random.nextInt(5) > 0) {
                    message.putUserProperty(name, oneOf(random.nextBoolean() ? PLAIN_VALUES : ODD_VALUES));
                }
            }
            sent.add(new Properties(new HashMap<>(message.getProperties())));
            batch.add(message);
            if (batch.size() == 500) {
                producer.send(batch, queue, 20_000);
                batch.clear();
            }
        }
        return sent;
    }

    /** The offsets that pass; null when the condition is refused. So with the next one. */
    private static BitSet judged(List<Properties> sent, String condition, int from, BitSet unjudged) {
        Expression expression;
        try {
            expression = SelectorParser.parse(condition);
        } catch (MQFilterException e) {
            return null;
        }
        BitSet passed = new BitSet();
        for (int n = from; n < MESSAGES; n++) {
            try {
                passed.set(n, Boolean.TRUE.equals(expression.evaluate(sent.get(n))));
            } catch (Exception e) {
                passed.clear(n); // as RocketMQ's broker does
                unjudged.set(n, sent.get(n).keyValues().values().stream().anyMatch(value -> isOtherNumber((String) value)));
            }
        }
        return passed;
    }

    private static boolean isOtherNumber(String text) {
        try {
            return !Double.isNaN(Double.parseDouble(text)) && !text.matches("[+-]?[0-9]{1,9}");
        } catch (NumberFormatException e) {
            return false;
        }
    }

    private static BitSet pulled(DefaultMQPullConsumer consumer, MessageQueue queue, String condition, long from) throws Exception {
        BitSet passed = new BitSet();
        try {
            for (long offset = from; offset < MESSAGES;) {
                PullResult result = consumer.pull(queue, MessageSelector.bySql(condition), offset, 256);
                if (result.getMsgFoundList() != null) {
                    result.getMsgFoundList().forEach(message -> passed.set((int) message.getQueueOffset()));
                }
                offset = result.getNextBeginOffset();
            }
        } catch (MQBrokerException e) {
            Env.check(e.getResponseCode() == SUBSCRIPTION_PARSE_FAILED, "%s: %s", condition, e);
            return null;
        }
        return passed;
    }

    private String oneOf(String choices) {
        String[] all = choices.split("\\|", -1);
        return all[random.nextInt(all.length)];
    }

    private String condition(int depth) {
        return switch (random.nextInt(depth > 0 ? 16 : 8)) {
            case 0 -> operand(NAMES, depth) + oneOf("=| <> ") + operand(STRINGS + "|TRUE|false", depth);
            case 1 -> operand(NAMES, depth) + oneOf(" = |<>") + operand(NUMBERS, depth);
            case 2, 3 -> operand(NAMES, depth) + oneOf("<| <= | > |>=") + operand(NUMBERS + "|" + NAMES, depth);
            case 4 -> operand(NAMES, depth) + oneOf(" IS NULL| is not null|");
            case 5 -> operand(NAMES, depth) + oneOf("| NOT") + " BETWEEN " + operand("0|1|.5", depth) + " AND " + operand(NUMBERS, depth);
            case 6 -> operand(NAMES, depth) + oneOf("| not") + " IN (" + oneOf(STRINGS) + oneOf("|,'7'|, '2', '-1', '5'") + ")";
            case 7 -> operand(NAMES, depth) + oneOf("| NOT") + oneOf(" CONTAINS | StartsWith | ENDSWITH ") + oneOf(STRINGS);
            case 8, 9 -> oneOf("|NOT |not") + "(" + condition(depth - 1) + ")";
            case 10 -> condition(depth - 1) + oneOf(" = TRUE| <> a| IS NULL");
            default -> condition(depth - 1) + oneOf(" AND | OR | and\t|/* x */or -- y\n") + condition(depth - 1);
        };
    }

    /** Mostly one of those that make sense there. */
    private String operand(String usual, int depth) {
        return switch (random.nextInt(20)) {
            case 0 -> oneOf(NAMES + "|" + NUMBERS + "|" + STRINGS);
            case 1 -> oneOf(NAMES + "|TRUE|FALSE|NULL|1e999|9223372036854775808");
            case 2, 3 -> oneOf("- |- |+|NOT ") + operand(usual, depth);
            case 4 -> "(" + (depth > 0 ? condition(depth - 1) : oneOf(usual)) + ")";
            default -> oneOf(usual);
        };
    }
}
