<?xml version="1.0" encoding="UTF-8"?>
<!--
  The Java client tests. One source tree, compiled and run against two unmodified client releases:
  profile java49 takes the last 4.9 client, profile java5 (the default) the newest 5.x one.
  -Dbuild.dir=PATH puts everything that is built outside the source tree.
-->
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <groupId>ledgermq.tests</groupId>
  <artifactId>check-clients</artifactId>
  <version>1</version>
  <packaging>jar</packaging>

  <properties>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <maven.compiler.release>17</maven.compiler.release>
    <rocketmq.version>5.5.0</rocketmq.version>
    <only.in.5/>
    <needs.assignment/>
    <needs.filter.jar/>
    <needs.pop/>
    <build.dir>${project.basedir}/target</build.dir>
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
    <directory>${build.dir}</directory>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-compiler-plugin</artifactId>
        <version>3.11.0</version>
        <configuration>
          <compilerArgs>
            <arg>-Xlint:all,-deprecation,-processing,-classfile</arg>
          </compilerArgs>
          <excludes>
            <exclude>${only.in.5}</exclude>
            <exclude>${needs.assignment}</exclude>
            <exclude>${needs.filter.jar}</exclude>
            <exclude>${needs.pop}</exclude>
          </excludes>
        </configuration>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-dependency-plugin</artifactId>
        <version>3.6.0</version>
        <executions>
          <execution>
            <phase>process-classes</phase>
            <goals>
              <goal>copy-dependencies</goal>
            </goals>
            <configuration>
              <outputDirectory>${build.dir}/lib</outputDirectory>
              <includeScope>runtime</includeScope>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
