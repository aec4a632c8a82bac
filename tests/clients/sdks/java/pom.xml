<?xml version="1.0" encoding="UTF-8"?>
<!-- Copies the SDK's jars to -Dbuild.dir=PATH. drivers.py compiles the programs with javac. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>ledgermq.tests</groupId>
    <artifactId>parent</artifactId>
    <version>1</version>
    <relativePath>../../../rocketmq/parent.xml</relativePath>
  </parent>
  <artifactId>check-sdks</artifactId>
  <packaging>pom</packaging>

  <dependencies>
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-client-java</artifactId>
      <version>5.2.2</version>
    </dependency>
    <dependency>
      <groupId>com.google.code.gson</groupId>
      <artifactId>gson</artifactId>
      <version>2.15.0</version>
    </dependency>
  </dependencies>
</project>
