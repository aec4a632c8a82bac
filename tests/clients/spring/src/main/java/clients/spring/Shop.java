package clients.spring;

import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import org.apache.rocketmq.spring.annotation.ConsumeMode;
import org.apache.rocketmq.spring.annotation.RocketMQMessageListener;
import org.apache.rocketmq.spring.annotation.RocketMQTransactionListener;
import org.apache.rocketmq.spring.core.RocketMQListener;
import org.apache.rocketmq.spring.core.RocketMQLocalTransactionListener;
import org.apache.rocketmq.spring.core.RocketMQLocalTransactionState;
import org.apache.rocketmq.spring.core.RocketMQReplyListener;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.messaging.Message;
import org.springframework.stereotype.Component;

/** The application: listeners as the starter's users write them. The property "run" makes names unique. */
@SpringBootApplication(proxyBeanMethods = false)
public class Shop {
    static final List<String> TOPICS = List.of("orders", "steps", "payments", "prices");

    /** A payload that the starter converts to and from JSON. */
    public static class Order {
        public String id;
        public int amount;

        static Order of(String id, int amount) {
            Order order = new Order();
            order.id = id;
            order.amount = amount;
            return order;
        }
    }

    /** Fails once for the order "flaky". */
    @Component
    @RocketMQMessageListener(topic = "${run}-orders", consumerGroup = "${run}-orders", selectorExpression = "new")
    public static class Orders implements RocketMQListener<Order> {
        final List<String> seen = new CopyOnWriteArrayList<>();

        @Override
        public void onMessage(Order order) {
            boolean fails = order.id.equals("flaky") && !seen.contains("flaky " + order.amount);
            seen.add(order.id + " " + order.amount);
            if (fails) {
                throw new IllegalStateException("the first try fails on purpose");
            }
        }
    }

    @Component
    @RocketMQMessageListener(topic = "${run}-steps", consumerGroup = "${run}-steps", consumeMode = ConsumeMode.ORDERLY)
    public static class Steps implements RocketMQListener<String> {
        final List<String> seen = new CopyOnWriteArrayList<>();

        @Override
        public void onMessage(String step) {
            seen.add(step);
        }
    }

    @Component
    @RocketMQMessageListener(topic = "${run}-payments", consumerGroup = "${run}-payments")
    public static class Payments implements RocketMQListener<String> {
        final List<String> seen = new CopyOnWriteArrayList<>();

        @Override
        public void onMessage(String payment) {
            seen.add(payment);
        }
    }

    /** Commits payloads that begin with "commit", and leaves those that end with "late" to the broker's check. */
    @RocketMQTransactionListener
    public static class Ledger implements RocketMQLocalTransactionListener {
        final Set<String> checked = ConcurrentHashMap.newKeySet();

        @Override
        @SuppressWarnings("rawtypes") // the interface has the raw type
        public RocketMQLocalTransactionState executeLocalTransaction(Message message, Object unused) {
            return text(message).endsWith("late") ? RocketMQLocalTransactionState.UNKNOWN : decision(message);
        }

        @Override
        @SuppressWarnings("rawtypes")
        public RocketMQLocalTransactionState checkLocalTransaction(Message message) {
            checked.add(text(message));
            return decision(message);
        }

        private static RocketMQLocalTransactionState decision(Message<?> message) {
            return text(message).startsWith("commit") ? RocketMQLocalTransactionState.COMMIT : RocketMQLocalTransactionState.ROLLBACK;
        }

        private static String text(Message<?> message) {
            return message.getPayload() instanceof byte[] bytes ? new String(bytes) : message.getPayload().toString();
        }
    }

    @Component
    @RocketMQMessageListener(topic = "${run}-prices", consumerGroup = "${run}-prices", replyTimeout = 60_000)
    public static class Prices implements RocketMQReplyListener<Order, Order> {
        @Override
        public Order onMessage(Order order) {
            return Order.of(order.id, 2 * order.amount);
        }
    }
}
