<?xml version="1.0" encoding="UTF-8"?>
<!-- The jars of rocketmq-v5-client-spring-boot-starter, unmodified. -Dbuild.dir=PATH says where they are copied. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>ledgermq.tests</groupId>
    <artifactId>parent</artifactId>
    <version>1</version>
    <relativePath>../../../rocketmq/parent.xml</relativePath>
  </parent>
  <artifactId>check-starter</artifactId>
  <packaging>pom</packaging>

  <dependencies>
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-v5-client-spring-boot-starter</artifactId>
      <version>2.3.1</version>
    </dependency>
  </dependencies>
</project>
