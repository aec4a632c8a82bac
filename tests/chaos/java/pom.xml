<?xml version="1.0" encoding="UTF-8"?>
<!-- Copies the jars of RocketMQ's client, version -Drocketmq.version, to -Dbuild.dir/lib. tests/chaos/foreign_load.py runs this. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>ledgermq.tests</groupId>
    <artifactId>parent</artifactId>
    <version>1</version>
    <relativePath>../../rocketmq/parent.xml</relativePath>
  </parent>
  <artifactId>load</artifactId>
  <packaging>pom</packaging>

  <dependencies>
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-client</artifactId>
      <version>${rocketmq.version}</version>
    </dependency>
  </dependencies>
</project>
