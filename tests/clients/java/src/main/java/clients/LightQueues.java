package clients;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.consumer.PullResult;
import org.apache.rocketmq.client.consumer.store.ReadOffsetType;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageQueue;

/** A message that names light queues is pulled from each of them and from its topic. Each queue has its own offsets. */
final class LightQueues implements Job {
    @Override
    public String run(Env env) throws Exception {
        String topic = env.topic("t", 1);
        String all = "%LMQ%" + env.name("all");
        String odd = "%LMQ%" + env.name("odd");
        DefaultMQProducer producer = env.producer();
        MessageQueue parent = producer.fetchPublishMessageQueues(topic).get(0);
        for (int i = 0; i < 4; i++) {
            Message message = Env.message(topic, "", "m" + i);
            message.getProperties().put("INNER_MULTI_DISPATCH", i % 2 == 1 ? all + "," + odd : all);
            producer.send(message, parent);
        }

        DefaultMQPullConsumer consumer = new DefaultMQPullConsumer(env.name("g"));
        consumer.setNamesrvAddr(Env.NAMESRV_ADDR);
        consumer.setInstanceName(env.name("reader"));
        consumer.start();
        env.defer(consumer::shutdown);
        consumer.maxOffset(parent); // A light queue has no route, so the client learns the broker from the topic.
        List<String> four = List.of("m0", "m1", "m2", "m3");
        for (var wanted : Map.of(topic, four, all, four, odd, List.of("m1", "m3")).entrySet()) {
            MessageQueue queue = new MessageQueue(wanted.getKey(), parent.getBrokerName(), 0);
            int count = wanted.getValue().size();
            env.await("the end of " + queue, 20, () -> consumer.maxOffset(queue) == count);
            List<String> got = new ArrayList<>();
            for (int offset = 0; offset < count; offset++) {
                PullResult result = consumer.pull(queue, "*", offset, 1);
                Env.check(result.getNextBeginOffset() == offset + 1, "%s at %d: %s", queue, offset, result);
                result.getMsgFoundList().forEach(message -> got.add(Env.id(message)));
            }
            Env.check(got.equals(wanted.getValue()), "%s has %s", queue, got);
            var offsets = consumer.getDefaultMQPullConsumerImpl().getOffsetStore();
            offsets.updateConsumeOffsetToBroker(queue, count, false);
            Env.check(offsets.readOffset(queue, ReadOffsetType.READ_FROM_STORE) == count, "%s has lost its offset", queue);
        }
        return "two light queues and their topic have their messages and committed offsets";
    }
}
