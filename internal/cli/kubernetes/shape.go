package kubernetes

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/cli/kubernetes/inject"
	"github.com/holdfast-io/holdfast/internal/cli/kubernetes/kube"
)

const (
	// labelService is on each child of a StatefulService, and on the pods of its function.
	labelService = "cloudstate.io/stateful-service"
	// labelProxy is on the pods whose proxy takes calls, in both shapes. The public Service selects by it, so
	// during a change of the shape it has the pods that are ready.
	labelProxy = "holdfast.io/proxy-of"
	// labelAlone is on the pods that have only the "function" or only the "proxy".
	labelAlone = "holdfast.io/alone"
	// labelExtra is on the pods that run beside a function that scales to zero.
	labelExtra = "holdfast.io/extra"

	annotationIdle   = "holdfast.io/idle"
	annotationDemand = "holdfast.io/demand"
	annotationSpread = "holdfast.io/spread"

	publicPort        = 80
	metricsPort       = 9090
	functionPortName  = "user-port"
	functionPortFirst = 8080
	// handoverSeconds is the time for which a pod with a sidecar outlives the start of the first
	// function without one. The separate proxy needs that function to become ready.
	handoverSeconds = 10
	nameBytesMax    = 63
)

// Members of a StatefulService's spec that go to its pods: to all, or to those of the function.
var (
	forAllPods   = []string{"serviceAccountName", "imagePullSecrets", "nodeSelector", "tolerations", "priorityClassName", "securityContext"}
	forFunctions = append([]string{"containers", "volumes", "initContainers", "affinity"}, forAllPods...)
)

// statefulService is Cloudstate's resource.
type statefulService struct {
	Metadata kube.Metadata
	Spec     object
	Status   status

	limits []inject.Limit // of its namespace, for a separate proxy
}

// isIdle reports whether the function starts on demand, behind a separate proxy.
func (s *statefulService) isIdle() bool {
	_, ok := s.Metadata.Annotations[annotationIdle]
	stopped := s.spreads() && s.replicas() == 0
	return ok && !stopped
}

func (s *statefulService) spreads() bool { return s.Metadata.Annotations[annotationSpread] == "true" }

func (s *statefulService) replicas() int {
	if n, ok := s.Spec["replicas"].(float64); ok {
		return int(n)
	}
	return 1
}

func (s *statefulService) app() string {
	return inject.CloudstateApp(s.Metadata.Namespace, s.Metadata.Name, s.Metadata.Annotations)
}

// ignored returns the members of the spec that have no effect.
func (s *statefulService) ignored() []string {
	followsReplicas := !s.isIdle() || s.spreads() || s.replicas() == 1
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.Spec)), func(name string) bool {
		return slices.Contains(forFunctions, name) || name == "sidecarResources" || (name == "replicas" && followsReplicas)
	})
}

// child is an object that a StatefulService may own.
type child struct {
	kind, name string
	// shape sets the members that the controller decides, in a new object or in a stored one. It is
	// nil if the object should not exist.
	shape func(o object, isNew bool)

	stored object // nil if there is none
	seen   observed
}

// children has the objects of both shapes.
type children struct{ policy, private, proxy, extra, function, public child }

// all returns the children in the order of their changes: the function loses its sidecar only if
// the policy and the separate proxy were accepted, and its shape depends on the written extra Deployment.
func (c *children) all() []*child {
	return []*child{&c.policy, &c.private, &c.proxy, &c.extra, &c.function, &c.public}
}

func (s *statefulService) children() *children {
	name := s.Metadata.Name
	return &children{
		private: child{kind: "Service", name: withSuffix(name, "-function")}, proxy: child{kind: "Deployment", name: withSuffix(name, "-proxy")},
		function: child{kind: "Deployment", name: name}, public: child{kind: "Service", name: name},
		extra: child{kind: "Deployment", name: withSuffix(name, "-extra")},
		// The name differs from that of the Service, which users may have given to a policy of their own.
		policy: child{kind: "NetworkPolicy", name: withSuffix(name, "-proxy-only")},
	}
}

// withSuffix returns a name that suits a Service. A hash replaces the end of a long one.
func withSuffix(name, suffix string) string {
	if len(name+suffix) <= nameBytesMax {
		return name + suffix
	}
	hash := sha256.Sum256([]byte(name))
	suffix = fmt.Sprintf("-%x%s", hash[:4], suffix)
	return name[:nameBytesMax-len(suffix)] + suffix
}

// plan gives a shape to the children that should exist. It changes the containers of the spec.
func (s *statefulService) plan(c *children, sidecars inject.Config) error {
	name := s.Metadata.Name
	pod := s.pod(forFunctions)
	containers := objects(pod["containers"])
	if len(containers) == 0 {
		return errors.New("spec.containers is empty: add the container of the function")
	}

	function := containers[0]
	if function["name"] == nil || function["name"] == "" {
		function["name"] = "user-function"
	}
	forProxy, err := s.proxyAnnotations()
	if err != nil {
		return err
	}

	c.public.shape = serviceShape(object{labelProxy: name}, inject.ProxyPort, servicePort{"http2", publicPort}, servicePort{"metrics", metricsPort},
		servicePort{"grpc", inject.ProxyPort}) // the name in release 0.3.0; a number can have only one
	own := object{labelService: name}
	if !s.isIdle() {
		setPort(function, inject.ProxyPort) // the webhook gives it to the proxy
		c.function.shape = deployment{selector: own, labels: object{labelProxy: name}, pod: pod, replicas: s.replicas(),
			podAnnotations: forProxy}.shape
		return nil
	}

	// A function that scales to zero gets a separate proxy, which stays and holds the calls while the function is absent.
	text := s.Metadata.Annotations[annotationIdle]
	idle, err := spelling.Duration(text)
	if err != nil || idle <= 0 {
		return fmt.Errorf("annotation %s is %.100q: want a duration above 0, such as 30s or 5m", annotationIdle, text)
	}

	var successor *child
	if s.spreads() {
		successor = &c.extra
		c.extra.shape = s.extra(copyOf(pod), forProxy).shape
	}

	port := freePort(containers[1:])
	setPort(function, port)
	setVariable(function, "PORT", strconv.Itoa(port))
	setVariable(function, "HOST", "0.0.0.0")

	c.function.shape = deployment{selector: own, labels: object{labelAlone: "function"}, pod: pod, replicas: 1, scaled: true, successor: successor,
		annotations: map[string]string{annotationIdle: text, annotationDemand: "cloudstate/" + s.app()}}.shape
	alone := object{labelService: name, labelAlone: "function"}
	c.policy.shape = policyShape(alone, object{labelProxy: name})
	c.private.shape = serviceShape(alone, port, servicePort{"grpc", port})
	address := fmt.Sprintf("%s.%s.svc:%d", c.private.name, s.Metadata.Namespace, port)
	c.proxy.shape = s.proxy(sidecars, inject.Proxy{App: s.app(), Function: address, Idle: idle, Annotations: forProxy}).shape
	return nil
}

// extra returns the Deployment of all replicas but the one that scales to zero. Its pods get their commands from
// the server. They stay outside the public Service, so that a scale-down breaks no client's connection.
func (s *statefulService) extra(pod object, forProxy map[string]string) deployment {
	setPort(objects(pod["containers"])[0], inject.ProxyPort)

	// The selector of the function's Deployment cannot change, and matches these pods too. So one
	// selector shows all functions to an autoscaler. Each Deployment manages only the pods that it owns.
	selector := object{labelService: s.Metadata.Name, labelExtra: "true"}
	return deployment{selector: selector, pod: pod, replicas: s.replicas() - 1, podAnnotations: forProxy}
}

// proxyAnnotations returns the annotations that configure the proxy.
func (s *statefulService) proxyAnnotations() (map[string]string, error) {
	found := inject.ForPods(s.Metadata.Annotations)
	if text, ok := found[annotationSpread]; ok && text != "true" && text != "false" {
		return nil, fmt.Errorf(`annotation %s is %.100q: want "true" or "false"`, annotationSpread, text)
	}
	if resources := s.Spec["sidecarResources"]; resources != nil {
		text, _ := json.Marshal(resources) // it is decoded JSON
		found[inject.OwnResources] = string(text)
	}
	if text, ok := found[inject.OwnResources]; ok {
		if _, err := inject.ParseResources(text); err != nil {
			return nil, fmt.Errorf("the resources of the proxy are %.200s: %w", text, err)
		}
	}
	return found, nil
}

// proxy returns the Deployment of a separate proxy.
func (s *statefulService) proxy(sidecars inject.Config, p inject.Proxy) deployment {
	proxy, volumes := inject.CloudstateProxy(sidecars, p, s.pod(forFunctions), s.limits)
	pod := s.pod(forAllPods)
	pod["containers"] = []object{proxy}
	pod["volumes"] = volumes
	pod["automountServiceAccountToken"] = false
	return deployment{selector: object{labelProxy: s.Metadata.Name, labelAlone: "proxy"}, pod: pod, replicas: 1}
}

// pod returns some members of the spec. It shares their values.
func (s *statefulService) pod(names []string) object {
	pod := maps.Clone(s.Spec)
	maps.DeleteFunc(pod, func(name string, _ any) bool { return !slices.Contains(names, name) })
	return pod
}

// setPort makes a number the function's port user-port. It replaces the ports that the manifest has for the
// same purpose, so that the proxy is always at 8013, and the function at 8080 if no other container is.
func setPort(function object, number int) {
	ports := []object{{"name": functionPortName, "containerPort": number}}
	for _, port := range objects(function["ports"]) {
		name, _ := port["name"].(string)
		n, _ := port["containerPort"].(float64)
		if name != functionPortName && !slices.Contains([]int{number, inject.ProxyPort, functionPortFirst}, int(n)) {
			ports = append(ports, port)
			continue
		}
		for _, kind := range []string{"startupProbe", "livenessProbe", "readinessProbe"} {
			probe, _ := function[kind].(object)
			for _, action := range objects([]any{probe["httpGet"], probe["tcpSocket"]}) {
				if action["port"] == name || action["port"] == n {
					action["port"] = functionPortName
				}
			}
		}
	}
	function["ports"] = ports
}

// freePort returns the first port from 8080 that none of the containers declares.
func freePort(containers []object) int {
	declared := map[float64]bool{}
	for _, c := range containers {
		for _, port := range objects(c["ports"]) {
			number, _ := port["containerPort"].(float64)
			declared[number] = true
		}
	}
	port := functionPortFirst
	for declared[float64(port)] {
		port++
	}
	return port
}

func setVariable(container object, name, value string) {
	variables, _ := container["env"].([]any)
	container["env"] = append(slices.DeleteFunc(variables, func(v any) bool {
		variable, _ := v.(object)
		return variable["name"] == name
	}), object{"name": name, "value": value})
}

// deployment has the parts of a Deployment that the controller decides.
type deployment struct {
	selector, labels, pod       object // the pods have the selector and the labels
	annotations, podAnnotations map[string]string
	replicas                    int
	scaled                      bool   // the scaler decides the replicas after the creation
	successor                   *child // replaces the pods above replicas, which the scaler would leave running; may be nil
}

func (d deployment) shape(o object, isNew bool) {
	spec := member(o, "spec")
	if isNew {
		spec["selector"] = object{"matchLabels": d.selector}
	}

	// A surplus pod ends only when the successor has a ready one in its place. The template
	// stays until then, because a rollout would end the pods too.
	stored, _ := spec["replicas"].(float64)
	hasSurplus := d.successor != nil && int(stored) > d.replicas
	if hasSurplus {
		next := d.successor.seen
		if missing := next.Spec.Replicas - next.Status.ReadyReplicas; missing > 0 {
			spec["replicas"] = min(int(stored), d.replicas+missing)
			return
		}
	}

	if isNew || !d.scaled || hasSurplus {
		spec["replicas"] = d.replicas
	}
	delete(spec, "minReadySeconds")
	if d.scaled {
		spec["minReadySeconds"] = handoverSeconds
	}
	template := member(spec, "template")
	template["spec"] = d.pod
	setOwn(member(o, "metadata", "annotations"), d.annotations)
	setOwn(member(template, "metadata", "annotations"), d.podAnnotations)
	labels := member(template, "metadata", "labels")
	setOwn(labels, d.labels)
	maps.Copy(labels, d.selector)
}

// setOwn replaces the labels or annotations of Holdfast and Cloudstate. Those of other tools stay, such as
// the one of kubectl rollout restart.
func setOwn[V any](all object, own map[string]V) {
	maps.DeleteFunc(all, func(name string, _ any) bool {
		return strings.HasPrefix(name, "holdfast.io/") || strings.HasPrefix(name, "cloudstate.io/")
	})
	for name, value := range own {
		all[name] = value
	}
}

// policyShape returns the shape of a NetworkPolicy that lets only some pods of the namespace reach others.
// A function has no login of its own: its proxy checks the callers.
func policyShape(guarded, callers object) func(object, bool) {
	return func(o object, _ bool) {
		o["spec"] = object{
			"podSelector": object{"matchLabels": guarded},
			"policyTypes": []string{"Ingress"},
			"ingress":     []object{{"from": []object{{"podSelector": object{"matchLabels": callers}}}}},
		}
	}
}

type servicePort struct {
	name   string
	number int
}

// serviceShape returns the shape of a Service whose ports have one target. Its type and its addresses are left to the user.
func serviceShape(selector object, target int, ports ...servicePort) func(object, bool) {
	return func(o object, _ bool) {
		spec, wanted := member(o, "spec"), make([]object, len(ports))
		old := objects(spec["ports"])
		for i, port := range ports {
			wanted[i] = object{"name": port.name, "port": port.number, "targetPort": target}
			if i < len(old) && old[i]["nodePort"] != nil {
				wanted[i]["nodePort"] = old[i]["nodePort"]
			}
		}
		spec["selector"], spec["ports"] = selector, wanted
	}
}
