"""Generates a pending pod together with nodes, running pods and volumes, for tests of the fit check.

Each pod selects the label `case` of its nodes, so that many cases can share a cluster. The amounts come from short
lists, so that requests often match the free resources exactly.
"""

import random

REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
ZONE = "topology.kubernetes.io/zone"
LEGACY_ZONE = "failure-domain.beta.kubernetes.io/zone"
GPU = "example.com/gpu"
RUNTIME_CLASS = {"metadata": {"name": "heavy"}, "handler": "heavy", "overhead": {"podFixed": {"cpu": "500m"}}}
NAMESPACES = {"default": {}, "other": {"team": "a"}, "third": {"team": "b"}}
CORDON = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}
_OFF = {"key": "node.kubernetes.io/unreachable", "effect": "NoSchedule"}
_LABELS = {"disk": ["ssd", "hdd", ""], "cores": ["4", "8", "08", "many"], ZONE: ["a", "b"], LEGACY_ZONE: ["a", "b"]}
_EFFECTS = ["NoSchedule", "NoExecute", "PreferNoSchedule"]
_REQUESTS = {
    "cpu": ["0", "250m", "0.5", "1", "1001m", "2"],
    "memory": ["0", "512Mi", "1Gi", "1073741824001m", "1e9", "2Gi"],
    "ephemeral-storage": ["1Gi", "6Gi"],
}


class _Generator:
    def __init__(self, seed):
        self._rng = random.Random(seed)
        self.name = f"case-{seed}"
        self.claims, self.volumes, self.classes = [], [], []

    def _chance(self, probability):
        return self._rng.random() < probability

    def _pick(self, *options):
        return self._rng.choice(options)

    def _some(self, probability, options):
        return {key: self._rng.choice(values) for key, values in options.items() if self._chance(probability)}

    def _several(self, make, most):
        return [make() for _ in range(self._rng.randint(1, most))]


class Case(_Generator):
    """The objects of one case. `pod` and `node` are the pair under test. Objects are in the namespace `default`."""

    situation = "one node"

    def __init__(self, seed):
        super().__init__(seed)
        self.node = self._node()
        rack = {"rack": self.name} if self._chance(0.5) else {}
        self.neighbour = {"metadata": {"name": f"{self.name}-neighbour", "labels": rack}, "spec": {"taints": []}}
        self.nodes = [self.node, self.neighbour]
        self.running = [self._running_pod(number) for number in range(self._rng.randrange(3))]
        self.pod = self._pending_pod()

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


class TopologyCase(_Generator):
    """A pod with anti-affinity or topology spread, and several nodes. Only the first of them is usually large enough.

    In the situation "drain", `pod` replaces a pod of the last node. In the situation "boot", the first node is off, and
    `booted` is its Node after the boot. Running pods with the label `state` must be put into that state.
    """

    def __init__(self, seed):
        super().__init__(seed)
        self.situation = self._pick("pending", "drain", "boot")
        self._zone, self._host = f"{self.name}/zone", f"{self.name}/host"
        self.nodes = [self._node(number) for number in range(self._rng.randint(2, 5))]
        self.pod = self._pending_pod()
        if self.situation == "boot":
            self.booted = self.nodes.pop(0)
            if self._chance(0.5):
                self.nodes.insert(0, {**self.booted, "spec": {"taints": [_OFF, CORDON], "unschedulable": True}})
        self.running = [self._running_pod(number) for number in range(self._rng.randint(1, 8))]
        if self.situation == "drain":
            metadata = {**self.pod["metadata"], "name": f"{self.name}-replaced"}
            spec = {**self.pod["spec"], "nodeName": self.nodes[-1]["metadata"]["name"]}
            self.running.append({"metadata": metadata, "spec": spec})

    def _node(self, number):
        name = f"{self.name}-{number}"
        labels = {"case": self.name, "kubernetes.io/hostname": name, self._host: name}
        labels |= self._some(0.9, {self._zone: ["a", "a", "b", "c", ""]})
        taints = []
        if number == 0 or self._chance(0.6):
            labels["disk"] = "ssd"
        if number and self._chance(0.4):
            taints = [self._pick(CORDON, _OFF, {"key": "team", "effect": self._pick(*_EFFECTS)})]
        is_large = number == 0 or (self.situation == "pending" and self._chance(0.15))
        allocatable = {"cpu": "64" if is_large else "1", "pods": "110"}
        return {
            "metadata": {"name": name, "labels": labels},
            "spec": {"taints": taints, "unschedulable": CORDON in taints},
            "status": {"capacity": allocatable, "allocatable": allocatable},
        }

    def _pod(self, name, cpu):
        labels = {"app": self._pick("web", "web", "web", "db"), **self._some(0.8, {"revision": ["1", "1", "2"]})}
        namespace = self._pick("default", "default", "default", "default", *NAMESPACES)
        container = {"name": "main", "image": "app", "resources": {"requests": {"cpu": cpu}}}
        return {
            "metadata": {"name": name, "namespace": namespace, "labels": labels},
            "spec": {"containers": [container]},
        }

    def _running_pod(self, number):
        pod = self._pod(f"{self.name}-running-{number}", "0")
        pod["spec"]["nodeName"] = self._pick(self.nodes[0], *self.nodes)["metadata"]["name"]
        pod["metadata"]["labels"] |= self._some(0.15, {"state": ["terminating", "terminating", "ended"]})
        if self._chance(0.08):
            pod["spec"]["affinity"] = {"podAntiAffinity": {REQUIRED: [self._anti_affinity_term()]}}
        return pod

    def _pending_pod(self):
        pod = self._pod(self.name, "2")
        spec = pod["spec"]
        spec["nodeSelector"] = {"case": self.name, **self._some(0.3, {"disk": ["ssd"]})}
        spec["tolerations"] = [{"key": key, "operator": "Exists"} for key in ("team", _OFF["key"]) if self._chance(0.3)]
        if self._chance(0.35):
            spec["affinity"] = {"podAntiAffinity": {REQUIRED: self._several(self._anti_affinity_term, 2)}}
        if "affinity" not in spec or self._chance(0.2):
            keys = self._rng.sample([self._zone, self._host, "kubernetes.io/hostname"], self._pick(1, 1, 2))
            spec["topologySpreadConstraints"] = [self._spread(key) for key in keys]
        return pod

    def _selector(self, *key_fields):
        """Return the fields that select pods by their labels."""
        if self._chance(0.06):
            return self._pick({}, {"labelSelector": {}})
        operator = self._pick("In", "NotIn", "Exists")
        expression = {"key": "app", "operator": operator, "values": ["db"] if operator.endswith("In") else []}
        selector = {"matchLabels": {"app": "web"}} if self._chance(0.7) else {"matchExpressions": [expression]}
        return {"labelSelector": selector, **self._some(0.3, {self._pick(*key_fields): [["revision"]]})}

    def _anti_affinity_term(self):
        by_name = {"key": "kubernetes.io/metadata.name", "operator": self._pick("In", "NotIn"), "values": ["other"]}
        namespaces = {
            "namespaces": [["other"], ["default", "third"]],
            "namespaceSelector": [{}, {"matchExpressions": [by_name]}, {"matchLabels": {"team": "a"}}],
        }
        return {
            "topologyKey": self._pick(self._zone, "kubernetes.io/hostname"),
            **self._selector("matchLabelKeys", "mismatchLabelKeys"),
            **self._some(0.3, namespaces),
        }

    def _spread(self, key):
        policies = dict.fromkeys(("nodeAffinityPolicy", "nodeTaintsPolicy"), ("Honor", "Ignore"))
        return {
            "topologyKey": key,
            "whenUnsatisfiable": "DoNotSchedule",
            "maxSkew": self._pick(1, 1, 1, 2),
            **self._selector("matchLabelKeys"),
            **self._some(0.6, policies),
            **self._some(0.25, {"minDomains": [2, 3, 4]}),
        }
