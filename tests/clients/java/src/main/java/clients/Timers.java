package clients;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.client.exception.MQBrokerException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.common.message.Message;

/**
 * Timer messages, which clients have since 5.0: after so many seconds or milliseconds, or at a time. One that is taken
 * back does not come; one that has come cannot be taken back.
 */
final class Timers implements Job {
    private static final int LATE_S = 30;

    @Override
    public String run(Env env) throws Exception {
        String topic = env.topic("t", 1);
        DefaultMQProducer producer = env.producer();
        Map<String, Long> due = new ConcurrentHashMap<>();
        Arrivals arrivals = new Arrivals(env, topic, due);
        long now = System.currentTimeMillis();
        Message message = Env.message(topic, "", "1 s");
        message.setDelayTimeSec(1);
        due.put("1 s", now + 1000);
        SendResult first = Env.sendOk(producer, message);
        message = Env.message(topic, "", "1500 ms");
        message.setDelayTimeMs(1500);
        due.put("1500 ms", now + 1500);
        Env.sendOk(producer, message);
        message = Env.message(topic, "", "mistake");
        now = System.currentTimeMillis(); // the first sends of a JVM can take seconds
        message.setDeliverTimeMs(now + 2500);
        SendResult mistake = Env.sendOk(producer, message);
        producer.recallMessage(topic, mistake.getRecallHandle());
        message = Env.message(topic, "", "at a time");
        message.setDeliverTimeMs(now + 3500);
        due.put("at a time", now + 3500);
        Env.sendOk(producer, message);
        env.await("all but one", LATE_S, () -> arrivals.tally.hasAll(due.keySet()));
        try {
            producer.recallMessage(topic, first.getRecallHandle());
            throw new AssertionError("a message that had come was taken back");
        } catch (MQBrokerException e) {
            env.log(e);
        }
        Env.check(!arrivals.tally.ids().contains("mistake"), "the one that was taken back came");
        return arrivals.end(producer) + ", one was taken back";
    }
}
