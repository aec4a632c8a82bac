<?xml version="1.0" encoding="UTF-8"?>
<!--
  The servers that launcher.py starts, unmodified: nothing is compiled here, their jars are copied.
  Profile java49 takes the last 4.9 release whose server jars were published, profile java5 (the default) the 5.x
  release that LedgerMQ follows.
  Profile proxy5 adds the proxy of 5.x, which serves gRPC.
  -Dbuild.dir=PATH says where to.
-->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>ledgermq.tests</groupId>
    <artifactId>parent</artifactId>
    <version>1</version>
    <relativePath>parent.xml</relativePath>
  </parent>
  <artifactId>servers</artifactId>
  <packaging>pom</packaging>

  <properties>
    <rocketmq.version>5.5.0</rocketmq.version>
  </properties>

  <profiles>
    <profile>
      <id>java49</id>
      <properties>
        <rocketmq.version>4.9.7</rocketmq.version>
      </properties>
    </profile>
    <profile>
      <id>java5</id>
    </profile>
    <profile>
      <id>proxy5</id>
      <dependencies>
        <dependency>
          <groupId>org.apache.rocketmq</groupId>
          <artifactId>rocketmq-proxy</artifactId>
          <version>${rocketmq.version}</version>
        </dependency>
      </dependencies>
    </profile>
  </profiles>

  <dependencies>
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-namesrv</artifactId>
      <version>${rocketmq.version}</version>
    </dependency>
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-broker</artifactId>
      <version>${rocketmq.version}</version>
    </dependency>
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-tools</artifactId>
      <version>${rocketmq.version}</version>
    </dependency>
  </dependencies>
</project>
