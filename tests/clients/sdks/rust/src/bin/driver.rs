//! Makes one call of the Rust SDK for each line of input. ../../../README.md describes the lines.
use rocketmq::conf::{ClientOption, ProducerOption, SimpleConsumerOption};
use rocketmq::model::common::{FilterExpression, FilterType};
use rocketmq::model::message::{MessageBuilder, MessageView};
use rocketmq::model::transaction::{Transaction, TransactionResolution};
use rocketmq::{error::ClientError, Producer, SimpleConsumer};
use serde_json::{from_value, json, Value};
use std::collections::{BTreeMap, HashMap};
use std::sync::{mpsc, Arc, Mutex};
use std::time::Duration;

static PRODUCERS: Mutex<BTreeMap<String, Arc<Producer>>> = Mutex::new(BTreeMap::new());
static CONSUMERS: Mutex<BTreeMap<String, Arc<(SimpleConsumer, FilterExpression)>>> = Mutex::new(BTreeMap::new());
static MESSAGES: Mutex<Vec<Arc<MessageView>>> = Mutex::new(Vec::new());
static VERDICTS: Mutex<BTreeMap<u64, mpsc::Sender<String>>> = Mutex::new(BTreeMap::new());

fn text(r: &Value, name: &str) -> String {
    r[name].as_str().unwrap_or_default().to_string()
}

fn number(r: &Value, name: &str) -> u64 {
    r[name].as_u64().unwrap()
}

fn view(m: MessageView) -> Value {
    let mut messages = MESSAGES.lock().unwrap();
    let shown = json!({"ref": messages.len(), "id": m.message_id(), "topic": m.topic(), "tag": m.tag(), "keys": m.keys(),
        "body": String::from_utf8_lossy(m.body()), "properties": m.properties(), "messageGroup": m.message_group(),
        "attempt": m.delivery_attempt()});
    messages.push(Arc::new(m));
    shown
}

fn check(client: &str, m: MessageView) -> TransactionResolution {
    let (shown, (sender, verdict)) = (view(m), mpsc::channel());
    VERDICTS.lock().unwrap().insert(number(&shown, "ref"), sender);
    println!("{}", json!({"client": client, "message": shown}));
    match tokio::task::block_in_place(|| verdict.recv()).unwrap().as_str() {
        "COMMIT" => TransactionResolution::COMMIT,
        _ => TransactionResolution::ROLLBACK,
    }
}

async fn start(r: &Value) -> Result<(), ClientError> {
    let (name, mut config) = (text(r, "client"), ClientOption::default());
    config.set_access_url(text(r, "endpoints"));
    if r["accessKey"].is_string() {
        config.set_access_key(text(r, "accessKey"));
        config.set_secret_key(text(r, "secret"));
    }
    if r["op"] == "producer" {
        let (client, mut options) = (name.clone(), ProducerOption::default());
        options.set_topics(vec![text(r, "topic")]);
        let mut producer = Producer::new_transaction_producer(options, config, Box::new(move |_, m| check(&client, m)))?;
        producer.start().await?;
        PRODUCERS.lock().unwrap().insert(name, Arc::new(producer));
    } else {
        let mut options = SimpleConsumerOption::default();
        options.set_topics(vec![text(r, "topic")]);
        options.set_consumer_group(text(r, "group"));
        config.set_long_polling_timeout(Duration::from_secs(number(r, "seconds")));
        let mut consumer = SimpleConsumer::new(options, config)?;
        consumer.start().await?;
        let filter = FilterExpression::new(if r["sql"] == true { FilterType::Sql } else { FilterType::Tag }, text(r, "filter"));
        CONSUMERS.lock().unwrap().insert(name, Arc::new((consumer, filter)));
    }
    Ok(())
}

async fn send(producer: &Producer, r: &Value) -> Result<Value, ClientError> {
    let mut m = MessageBuilder::builder()
        .set_topic(text(r, "topic"))
        .set_body(text(r, "body").into())
        .set_keys(from_value::<Vec<String>>(r["keys"].clone()).unwrap())
        .set_properties(from_value::<HashMap<String, String>>(r["properties"].clone()).unwrap());
    if let Some(tag) = r["tag"].as_str() {
        m = m.set_tag(tag);
    }
    if let Some(group) = r["messageGroup"].as_str() {
        m = m.set_message_group(group);
    }
    if let Some(time) = r["deliverAt"].as_i64() {
        m = m.set_delivery_timestamp(time);
    }
    if r["transaction"].is_null() {
        return Ok(json!({"id": producer.send(m.build()?).await?.message_id()}));
    }
    let transaction = producer.send_transaction_message(m.enable_transaction().build()?).await?;
    let receipt = json!({"id": transaction.message_id()});
    match text(r, "transaction").as_str() {
        "COMMIT" => transaction.commit().await?,
        "ROLLBACK" => transaction.rollback().await?,
        _ => {}
    }
    Ok(receipt)
}

async fn call(r: &Value) -> Result<Value, ClientError> {
    let producer = PRODUCERS.lock().unwrap().get(&text(r, "client")).cloned();
    let consumer = CONSUMERS.lock().unwrap().get(&text(r, "client")).cloned();
    match text(r, "op").as_str() {
        "producer" | "simple" => start(r).await?,
        "send" => return send(&producer.unwrap(), r).await,
        "receive" => {
            let (consumer, filter) = &*consumer.unwrap();
            let invisible = Duration::from_secs(number(r, "seconds"));
            let messages = consumer.receive_with(text(r, "topic"), filter, number(r, "count") as i32, invisible).await?;
            return Ok(messages.into_iter().map(view).collect());
        }
        "ack" => {
            let message = MESSAGES.lock().unwrap()[number(r, "ref") as usize].clone();
            consumer.unwrap().0.ack(&*message).await?
        }
        "verdict" => VERDICTS.lock().unwrap()[&number(r, "ref")].send(text(r, "verdict")).unwrap(),
        unknown => panic!("unknown operation {unknown}"),
    }
    Ok(json!(true))
}

fn main() {
    std::panic::set_hook(Box::new(|panic| {
        eprintln!("{panic}");
        std::process::exit(1);
    }));
    let runtime = tokio::runtime::Runtime::new().unwrap();
    for line in std::io::stdin().lines() {
        let runtime = runtime.handle().clone();
        std::thread::spawn(move || {
            let r: Value = serde_json::from_str(&line.unwrap()).unwrap();
            match runtime.block_on(call(&r)) {
                Ok(result) => println!("{}", json!({"id": r["id"], "result": result})),
                Err(error) => println!("{}", json!({"id": r["id"], "error": error.to_string()})),
            }
        });
    }
    std::process::exit(0);
}
