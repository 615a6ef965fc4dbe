"""Generates a pending pod together with a node, running pods and volumes, for tests of the fit check.

Each pod selects the label `case` of its node, so that many cases can share a cluster. The amounts come from short
lists, so that requests often match the free resources exactly.
"""

import random

REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
ZONE = "topology.kubernetes.io/zone"
LEGACY_ZONE = "failure-domain.beta.kubernetes.io/zone"
GPU = "example.com/gpu"
RUNTIME_CLASS = {"metadata": {"name": "heavy"}, "handler": "heavy", "overhead": {"podFixed": {"cpu": "500m"}}}
_LABELS = {"disk": ["ssd", "hdd", ""], "cores": ["4", "8", "08", "many"], ZONE: ["a", "b"], LEGACY_ZONE: ["a", "b"]}
_EFFECTS = ["NoSchedule", "NoExecute", "PreferNoSchedule"]
_REQUESTS = {
    "cpu": ["0", "250m", "0.5", "1", "1001m", "2"],
    "memory": ["0", "512Mi", "1Gi", "1073741824001m", "1e9", "2Gi"],
    "ephemeral-storage": ["1Gi", "6Gi"],
}


class Case:
    """The objects of one case. `pod` and `node` are the pair under test. Objects are in the namespace `default`."""

    def __init__(self, seed):
        self._rng = random.Random(seed)
        self.name = f"case-{seed}"
        self.claims, self.volumes, self.classes = [], [], []
        self.node = self._node()
        rack = {"rack": self.name} if self._chance(0.5) else {}
        self.neighbour = {"metadata": {"name": f"{self.name}-neighbour", "labels": rack}, "spec": {"taints": []}}
        self.running = [self._running_pod(number) for number in range(self._rng.randrange(3))]
        self.pod = self._pending_pod()

    def _chance(self, probability):
        return self._rng.random() < probability

    def _pick(self, *options):
        return self._rng.choice(options)

    def _some(self, probability, options):
        return {key: self._rng.choice(values) for key, values in options.items() if self._chance(probability)}

    def _several(self, make, most):
        return [make() for _ in range(self._rng.randint(1, most))]

    def _node(self):
        allocatable = {
            "cpu": self._pick("2", "3500m", "4", "8"),
            "memory": self._pick("2Gi", "4Gi", "8G"),
            "pods": self._pick("2", "110", "110", "110"),
            **self._some(0.8, {"ephemeral-storage": ["10Gi"], GPU: ["0", "1", "2"]}),
        }
        taints = [
            {"key": key, "value": value, "effect": self._pick(*_EFFECTS)}
            for key, value in self._some(0.15, {"team": ["", "a"], "gpu": ["a", "b"]}).items()
        ]
        labels = {**self._some(0.6, _LABELS), **dict.fromkeys(("case", "rack", "kubernetes.io/hostname"), self.name)}
        return {
            "metadata": {"name": self.name, "labels": labels},
            "spec": {"taints": taints, "unschedulable": self._chance(0.05)},
            "status": {"capacity": allocatable, "allocatable": allocatable},
        }

    def _container(self, name, **fields):
        resources = {self._pick("requests", "requests", "limits"): self._some(0.4, _REQUESTS)}
        if self._chance(0.08):
            resources.setdefault("limits", {})[GPU] = "1"
        return {"name": name, "image": "app", "resources": resources, **fields}

    def _pod(self, name):
        containers = [self._container(f"main-{number}") for number in range(self._rng.randint(1, 2))]
        init = [
            self._container(f"init-{number}", **self._some(0.5, {"restartPolicy": ["Always"]}))
            for number in range(self._pick(0, 0, 1, 3))
        ]
        spec = {"containers": containers, "initContainers": init, **self._some(0.15, {"runtimeClassName": ["heavy"]})}
        if self._chance(0.3):
            options = {"protocol": ["TCP", "UDP"], "hostIP": ["0.0.0.0", "10.0.0.1", "10.0.0.2"]}
            port = {"containerPort": 80, "hostPort": 80, **self._some(0.4, options)}
            self._pick(*containers, *init)["ports"] = [port]
        if self._chance(0.1):
            for container in (*containers, *init):
                container["resources"] = {"requests": self._some(0.5, {"cpu": ["100m"], "memory": ["1Mi"]})}
            spec["resources"] = {self._pick("requests", "limits"): self._some(0.8, {"cpu": ["4"], "memory": ["3Gi"]})}
        return {"metadata": {"name": name, "namespace": "default", "labels": self._pod_labels()}, "spec": spec}

    def _pod_labels(self):
        return {"app": self.name + self._pick("-web", "-db")}

    def _pod_affinity(self):
        key = self._pick("kubernetes.io/hostname", "rack")
        return {REQUIRED: [{"topologyKey": key, "labelSelector": {"matchLabels": self._pod_labels()}}]}

    def _running_pod(self, number):
        pod = self._pod(f"{self.name}-running-{number}")
        pod["spec"]["nodeName"] = self._pick(self.node, self.node, self.neighbour)["metadata"]["name"]
        if self._chance(0.15):
            pod["spec"]["affinity"] = {"podAntiAffinity": self._pod_affinity()}
        return pod

    def _pending_pod(self):
        pod = self._pod(self.name)
        spec = pod["spec"]
        spec["nodeSelector"] = {"case": self.name, **self._some(0.04, _LABELS)}
        spec["tolerations"] = self._several(self._toleration, 3) if self._chance(0.6) else []
        spec["affinity"] = {}
        if self._chance(0.35):
            spec["affinity"]["nodeAffinity"] = {REQUIRED: {"nodeSelectorTerms": self._several(self._term, 3)}}
        if self._chance(0.1):
            spec["affinity"][self._pick("podAffinity", "podAntiAffinity")] = self._pod_affinity()
        if self._chance(0.08):
            mode = self._pick("DoNotSchedule", "ScheduleAnyway")
            spec["topologySpreadConstraints"] = [{"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": mode}]
        spec["volumes"] = [
            {"name": f"data-{number}", "persistentVolumeClaim": {"claimName": self._claim(f"{self.name}-{number}")}}
            for number in range(self._pick(0, 0, 0, 1, 1, 2))
        ]
        return pod

    def _toleration(self):
        key = self._pick("", "team", "team", "gpu", "gpu", "node.kubernetes.io/unschedulable")
        effect = self._some(0.4, {"effect": _EFFECTS})
        if not key or self._chance(0.4):
            return {"key": key, "operator": "Exists", **effect}
        return {"key": key, "value": self._pick("", "a", "b"), **self._some(0.5, {"operator": ["Equal"]}), **effect}

    def _requirement(self):
        key, operator = self._pick(*_LABELS), self._pick("In", "NotIn", "Exists", "DoesNotExist", "Gt", "Lt")
        if operator in {"Gt", "Lt"}:
            return {"key": "cores", "operator": operator, "values": [self._pick("4", "8", "9", "x")]}
        values = self._rng.sample(_LABELS[key], self._pick(1, 2)) if operator.endswith("In") else []
        return {"key": key, "operator": operator, "values": values}

    def _term(self):
        term = {"matchExpressions": self._several(self._requirement, 2)} if self._chance(0.7) else {}
        if self._chance(0.3):
            name = self._pick(self.name, "other")
            term["matchFields"] = [{"key": "metadata.name", "operator": self._pick("In", "NotIn"), "values": [name]}]
        return term

    def _claim(self, name):
        """Add a PersistentVolumeClaim in a random state, with its volume and class. Return its name."""
        state = self._pick(
            *["bound"] * 8, "missing", "no volume", "immediate", "dynamic", "dynamic", "static", "static"
        )
        shared = {"accessModes": ["ReadWriteOnce"], "storageClassName": name}
        metadata = {"name": name, "namespace": "default", "annotations": {}}
        spec = {**shared, "resources": {"requests": {"storage": "2Gi"}}}
        if state in {"bound", "no volume"}:
            spec["volumeName"] = name
            metadata["annotations"]["pv.kubernetes.io/bind-completed"] = "yes"
        elif state != "missing":
            self.classes.append(self._storage_class(name, state))
        if state == "dynamic":
            metadata["annotations"] = self._some(0.4, {"volume.kubernetes.io/selected-node": [self.name, "other"]})
        if state in {"bound", "static"}:
            self.volumes.append(self._volume(name, shared))
        if state != "missing":
            self.claims.append({"metadata": metadata, "spec": spec})
        return name

    def _storage_class(self, name, state):
        topology = [{"matchLabelExpressions": [{"key": ZONE, "values": ["a"]}]}]
        return {
            "metadata": {"name": name},
            "provisioner": "kubernetes.io/no-provisioner" if state == "static" else "example.com/disk",
            "volumeBindingMode": "Immediate" if state == "immediate" else "WaitForFirstConsumer",
            **self._some(0.3, {"allowedTopologies": [topology]}),
        }

    def _volume(self, name, shared):
        spec = {**shared, "capacity": {"storage": self._pick("1Gi", "2Gi", "3Gi")}, "nfs": {"server": "s", "path": "/"}}
        host = {
            "key": "kubernetes.io/hostname",
            "operator": "In",
            "values": [self._pick(self.name, self.name, "other")],
        }
        terms = self._several(lambda: {"matchExpressions": [self._pick(host, self._requirement())]}, 2)
        # The scheduler rejects a volume with a bound that is not a number, and so does newer validation.
        terms = [term for term in terms if term["matchExpressions"][0]["values"] != ["x"]]
        if terms and self._chance(0.7):
            spec["nodeAffinity"] = {"required": {"nodeSelectorTerms": terms}}
        labels = self._some(0.15, {ZONE: ["a", "a__b"], LEGACY_ZONE: ["b", "a__b"]})
        return {"metadata": {"name": name, "labels": labels}, "spec": spec}
