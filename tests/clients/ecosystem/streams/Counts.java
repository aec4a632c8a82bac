import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Properties;
import org.apache.rocketmq.common.MixAll;
import org.apache.rocketmq.streams.core.RocketMQStream;
import org.apache.rocketmq.streams.core.metadata.StreamConfig;
import org.apache.rocketmq.streams.core.rstream.RStream;
import org.apache.rocketmq.streams.core.rstream.StreamBuilder;
import org.apache.rocketmq.streams.core.util.Pair;
import org.apache.rocketmq.streams.core.window.Time;
import org.apache.rocketmq.streams.core.window.TimeType;
import org.apache.rocketmq.streams.core.window.WindowBuilder;
import org.apache.rocketmq.tools.admin.DefaultMQAdminExt;

/**
 * Two jobs of rocketmq-streams read "key,time" from the topic clicks. One prints each key's running total, and the other
 * its count in each minute. The argument is the nameserver. The jobs stop when the input ends.
 */
public final class Counts {
    /** Only a later message closes a window, however slow the machine is. */
    private static final int IDLE_MS = 3_600_000;

    public static void main(String[] args) throws Exception {
        DefaultMQAdminExt admin = warmUp(args[0]);
        StreamBuilder totals = new StreamBuilder("totals");
        clicks(totals).keyBy(Counts::key).count().toRStream().print();
        StreamBuilder windows = new StreamBuilder("windows");
        clicks(windows).selectTimestamp(click -> Long.parseLong(click.split(",")[1])).keyBy(Counts::key)
            .window(WindowBuilder.tumblingWindow(Time.minutes(1))).count().toRStream().print();

        List<RocketMQStream> jobs =
            List.of(job(totals, args[0], TimeType.PROCESS_TIME), job(windows, args[0], TimeType.EVENT_TIME));
        jobs.get(0).start();
        awaitShuffleTopic(admin, "totals");
        admin.shutdown();
        jobs.get(1).start();
        System.in.readAllBytes();
        jobs.forEach(RocketMQStream::stop);
        System.exit(0);
    }

    /** A job gives its first call one second, in which a busy machine cannot load the client's classes. */
    private static DefaultMQAdminExt warmUp(String namesrv) throws Exception {
        DefaultMQAdminExt admin = new DefaultMQAdminExt(60_000);
        admin.setNamesrvAddr(namesrv);
        admin.start();
        admin.examineTopicRouteInfo("clicks");
        admin.examineBrokerClusterInfo();
        return admin;
    }

    /** A job creates it through a client that is named after the millisecond, so of two that do so at once, one fails. */
    private static void awaitShuffleTopic(DefaultMQAdminExt admin, String job) throws Exception {
        while (admin.fetchAllTopicList().getTopicList().stream()
            .noneMatch(topic -> topic.startsWith(job + "-") && topic.endsWith("-shuffleTopic"))) {
            Thread.sleep(20);
        }
    }

    private static RStream<String> clicks(StreamBuilder builder) {
        return builder.source("clicks", body -> new Pair<>(null, new String(body, StandardCharsets.UTF_8)));
    }

    private static String key(String click) {
        return click.split(",")[0];
    }

    private static RocketMQStream job(StreamBuilder builder, String namesrv, TimeType time) {
        Properties properties = new Properties();
        properties.put(MixAll.NAMESRV_ADDR_PROPERTY, namesrv);
        properties.put(StreamConfig.TIME_TYPE, time);
        properties.put(StreamConfig.IDLE_TIME_TO_FIRE_WINDOW, IDLE_MS);
        return new RocketMQStream(builder.build(), properties);
    }
}
