<?xml version="1.0" encoding="UTF-8"?>
<!--
  The Java client tests. One source tree, compiled and run against two unmodified client releases:
  profile java49 takes the last 4.9 client, profile java5 (the default) a 5.x one.
  -Dbuild.dir=PATH puts everything that is built outside the source tree.
-->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>ledgermq.tests</groupId>
    <artifactId>parent</artifactId>
    <version>1</version>
    <relativePath>../../rocketmq/parent.xml</relativePath>
  </parent>
  <artifactId>check-clients</artifactId>
  <packaging>jar</packaging>

  <properties>
    <rocketmq.version>5.5.0</rocketmq.version>
    <only.in.5/>
    <needs.assignment/>
    <needs.filter.jar/>
    <needs.pop/>
  </properties>

  <profiles>
    <profile>
      <id>java49</id>
      <properties>
        <rocketmq.version>4.9.8</rocketmq.version>
        <only.in.5>**/Timers.java</only.in.5>
        <needs.assignment>**/BrokerAssignment.java</needs.assignment>
        <needs.filter.jar>**/SqlReference.java</needs.filter.jar>
        <needs.pop>**/ConsumeMode.java</needs.pop>
      </properties>
    </profile>
    <profile>
      <id>java5</id>
      <activation>
        <activeByDefault>true</activeByDefault>
      </activation>
      <dependencies>
        <dependency>
          <groupId>org.apache.rocketmq</groupId>
          <artifactId>rocketmq-filter</artifactId>
          <version>${rocketmq.version}</version>
        </dependency>
      </dependencies>
    </profile>
  </profiles>

  <dependencies>
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-client</artifactId>
      <version>${rocketmq.version}</version>
    </dependency>
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-tools</artifactId>
      <version>${rocketmq.version}</version>
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin>
        <artifactId>maven-compiler-plugin</artifactId>
        <configuration>
          <excludes>
            <exclude>${only.in.5}</exclude>
            <exclude>${needs.assignment}</exclude>
            <exclude>${needs.filter.jar}</exclude>
            <exclude>${needs.pop}</exclude>
          </excludes>
        </configuration>
      </plugin>
    </plugins>
  </build>
</project>
