<?xml version="1.0" encoding="UTF-8"?>
<!-- The jars of rocketmq-streams, unmodified. -Dbuild.dir=PATH says where they are copied. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>ledgermq.tests</groupId>
    <artifactId>parent</artifactId>
    <version>1</version>
    <relativePath>../../../rocketmq/parent.xml</relativePath>
  </parent>
  <artifactId>check-streams</artifactId>
  <packaging>pom</packaging>

  <dependencies>
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-streams</artifactId>
      <version>1.1.1</version>
    </dependency>
  </dependencies>
</project>
