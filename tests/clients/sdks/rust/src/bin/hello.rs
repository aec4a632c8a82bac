use rocketmq::conf::{ClientOption, ProducerOption, SimpleConsumerOption};
use rocketmq::model::common::{FilterExpression, FilterType};
use rocketmq::model::message::MessageBuilder;
use rocketmq::{error::ClientError, Producer, SimpleConsumer};

#[tokio::main]
async fn main() -> Result<(), ClientError> {
    let mut config = ClientOption::default();
    config.set_access_url("127.0.0.1:8081");

    let mut producer = Producer::new(ProducerOption::default(), config.clone())?;
    producer.start().await?;
    producer.send(MessageBuilder::builder().set_topic("Hello").set_body("hello, ledger".into()).build()?).await?;
    producer.shutdown().await?;

    let mut options = SimpleConsumerOption::default();
    options.set_consumer_group("readers");
    let mut consumer = SimpleConsumer::new(options, config)?;
    consumer.start().await?;
    for message in consumer.receive("Hello", &FilterExpression::new(FilterType::Tag, "*")).await? {
        println!("{}", String::from_utf8_lossy(message.body()));
        consumer.ack(&message).await?;
    }
    consumer.shutdown().await
}
