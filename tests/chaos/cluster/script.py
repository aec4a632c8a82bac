"""A history as data: the shape of a cluster, and steps. Its text has one line for each, and can be edited by hand.

    cluster voters=3,1 archive=bucket features=acl,threads
    createTopic topic=ordered on=all
    stopGroup group=b
    deleteTopic topic=ordered twice
"""

from dataclasses import dataclass, field

PLAIN = "plain"


@dataclass(frozen=True)
class Shape:
    voters: tuple = (1,)  # For each broker group.
    archive: str = "none"  # Or "directory", or "bucket".
    features: tuple = ()
    release: str = ""  # With the feature "upgrade", the commit that the cluster begins on, if not the last release.

    def __str__(self):
        line = f"cluster voters={','.join(map(str, self.voters))} archive={self.archive} features={','.join(self.features)}"
        return f"{line} release={self.release}" if self.release else line


@dataclass(frozen=True)
class Step:
    name: str
    arguments: dict = field(default_factory=dict)
    manner: str = PLAIN  # See manners.py.

    def __str__(self):
        words = [self.name, *(f"{key}={value}" for key, value in self.arguments.items())]
        return " ".join(words if self.manner == PLAIN else [*words, self.manner])

    @classmethod
    def parse(cls, line):
        name, *words = line.split()
        pairs = (word.split("=", 1) for word in words if "=" in word)
        arguments = {key: int(value) if value.isdigit() else value for key, value in pairs}
        return cls(name, arguments, *(word for word in words if "=" not in word))


@dataclass(frozen=True)
class History:
    shape: Shape
    steps: tuple

    def __str__(self):
        return "".join(f"{line}\n" for line in (self.shape, *self.steps))

    @classmethod
    def parse(cls, text):
        lines = (line.partition("#")[0].strip() for line in text.splitlines())
        head, *steps = (Step.parse(line) for line in lines if line)
        if head.name != "cluster":
            raise ValueError(f'a history begins with "cluster", not with "{head.name}"')
        voters = tuple(map(int, str(head.arguments["voters"]).split(",")))
        features = tuple(filter(None, head.arguments["features"].split(",")))
        return cls(Shape(voters, head.arguments["archive"], features, str(head.arguments.get("release", ""))), tuple(steps))
