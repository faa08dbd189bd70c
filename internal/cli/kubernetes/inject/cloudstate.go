package inject

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/idle"
	"github.com/holdfast-io/holdfast/internal/cli/kubernetes/kube"
)

// ProxyPort is the public port of a proxy whose user function declares none.
const ProxyPort = 8013

// The names and the port that Cloudstate's manifests rely on.
const (
	proxyName         = "cloudstate-sidecar"
	functionName      = "user-function"
	functionPortName  = "user-port"
	functionPortFirst = 8080
)

// The Secrets of a proxy, which are also the names of their volumes, and their directories.
const (
	clientSecret    = "holdfast-client"
	clientDirectory = "/var/run/secrets/holdfast.io/client"
	portSecret      = "holdfast-proxy"
	portDirectory   = "/var/run/secrets/holdfast.io/proxy"
)

// CloudstateApp returns the name in Holdfast of a service. The annotations, which may be nil, are those of
// its pod or its StatefulService.
func CloudstateApp(namespace, name string, of map[string]string) string {
	return annotations(of).app(namespace, name)
}

// ForPods returns those annotations of a StatefulService that the template of its pods needs for the proxy.
func ForPods(ofService map[string]string) map[string]string {
	found := map[string]string{cloudstateEnabled: "true"}
	for _, name := range []string{ownNamespace, ownInsecure, OwnResources, ownSpread, ownShare} {
		if value, ok := ofService[name]; ok {
			found[name] = value
		}
	}
	return found
}

// Proxy describes the proxy of a user function.
type Proxy struct {
	App         string
	Function    string            // its address
	Idle        time.Duration     // above 0: the function runs only on demand
	Annotations map[string]string // of the pod or the StatefulService
}

// CloudstateProxy returns the container of a proxy at ProxyPort, and the volumes that its pod needs. The
// container fits the same rules as the pod of the function, which has a spec.
func CloudstateProxy(c Config, proxy Proxy, spec Object, limits []Limit) (container Object, volumes []Object) {
	p := &pod{findings: new(findings), config: c, limits: func() []Limit { return limits }}
	p.Annotations = proxy.Annotations
	text, _ := json.Marshal(spec)        // it is decoded JSON
	_ = json.Unmarshal(text, &p.podSpec) // the API server names the mistakes of the spec
	return p.proxy(proxy, port{Name: functionPortName, ContainerPort: ProxyPort}, drainFlag(min(c.DrainSeconds, graceSecondsDefault/2)))
}

// mountPortSecret gives a container the files for its port, and returns their volume.
func (p *pod) mountPortSecret(container Object) (volume Object) {
	container["volumeMounts"] = append(container["volumeMounts"].([]mount), mount{Name: portSecret, MountPath: portDirectory, ReadOnly: true})
	if p.SecurityContext.FSGroup == nil {
		// Only the group may read tokens. It is the pod's fsGroup, which each container has, or else 0.
		container["securityContext"].(Object)["runAsGroup"] = 0
	}
	return Object{"name": portSecret, "secret": Object{"secretName": portSecret, "defaultMode": 0o440}}
}

func (p *pod) proxy(proxy Proxy, public port, flags []string) (container Object, volumes []Object) {
	arguments := []string{"cloudstate", "run", "--app=" + proxy.App, "--listen=:" + strconv.Itoa(public.ContainerPort), "--user-function=" + proxy.Function}
	if proxy.Idle > 0 {
		arguments = append(arguments, "--idle="+max(proxy.Idle, idle.Min).String())
	}
	if proxy.Annotations[ownSpread] == "true" {
		arguments = append(arguments, "--spread")
	}
	if proxy.Annotations[ownShare] == "true" {
		arguments = append(arguments, "--share-entities")
	}
	secure := cmp.Or(proxy.Annotations[ownInsecure], strconv.FormatBool(p.config.Insecure)) != "true"
	if secure {
		arguments = append(arguments, "--tls-cert="+portDirectory+"/tls.crt", "--tls-key="+portDirectory+"/tls.key", "--tokens="+portDirectory+"/tokens")
	} else {
		arguments = append(arguments, "--insecure")
	}
	container = p.container(proxyName, clientDirectory, append(arguments, flags...))
	container["ports"] = []port{public}
	container["volumeMounts"] = []mount{{Name: clientSecret, MountPath: clientDirectory, ReadOnly: true}}
	volumes = []Object{optionalSecret(clientSecret, clientSecret)}
	if secure {
		volumes = append(volumes, p.mountPortSecret(container))
	}
	container["livenessProbe"] = liveness(httpGet("/healthz", public.ContainerPort, secure))
	container["readinessProbe"] = Object{"httpGet": httpGet("/readyz", public.ContainerPort, secure), "periodSeconds": 2, "timeoutSeconds": 5}
	return container, volumes
}

func (p *pod) injectCloudstate(a annotations) {
	p.boolean(a, ownInsecure, false)
	p.boolean(a, ownSpread, false)
	p.boolean(a, ownShare, false)
	service := p.serviceName(a)
	if p.has(proxyName, cloudstateEnabled) {
		p.followNamespace(proxyName, "--app=")
		return
	}

	function, taken := p.function()
	public := port{Name: functionPortName, ContainerPort: ProxyPort}
	if taken >= 0 {
		public = p.Containers[function].Ports[taken]
	}
	private := functionPortFirst
	for private == public.ContainerPort || p.declares(private) {
		private++
	}

	if taken >= 0 {
		p.patch = append(p.patch, operation{"replace", containerPath(function, "ports/"+strconv.Itoa(taken)), port{ContainerPort: private}})
		p.keepProbes(function, public)
	}
	if _, own := p.Containers[function].lookUp("HOST"); !own {
		p.moveProbes(function, private, public.ContainerPort)
	}

	p.setVariable(function, "PORT", strconv.Itoa(private))
	p.defaultVariable(function, "HOST", "127.0.0.1") // on other addresses, callers would get past the proxy's login

	sidecar, volumes := p.proxy(Proxy{App: a.app(p.namespace, service), Function: "127.0.0.1:" + strconv.Itoa(private), Annotations: a},
		public, p.drain(true))
	for _, volume := range volumes {
		p.addVolume(volume)
	}
	p.addSidecar("-", sidecar)
}

// serviceName returns the name under which the pod's state is kept in its namespace.
func (p *pod) serviceName(a annotations) string {
	if a.has(cloudstateService) {
		p.checkLabel(a, cloudstateService)
	}
	if name := cmp.Or(a[cloudstateService], p.Labels[cloudstateService]); name != "" {
		return name
	}

	// Knative sets app to the name of the revision. One that the user has set already names stored state.
	const knative = "serving.knative.dev/"
	name := cmp.Or(p.Labels[knative+"service"], p.Labels[knative+"configuration"])
	if old := cmp.Or(p.Labels["app"], p.Labels["app.kubernetes.io/name"]); name != "" && (old == "" || old == p.Labels[knative+"revision"]) {
		if old != "" {
			advice := fmt.Sprintf("the pod's state has the name %s, but had %s with Holdfast 0.3.0: to keep such state, add the label %s: %[2]s", name, old, cloudstateService)
			p.warn("%s", advice)
			p.config.Log.Warn(advice, "namespace", p.namespace) // only Knative's controller gets the warning
		}
		return name
	}

	for _, label := range []string{"app", "app.kubernetes.io/name", "name"} {
		if name := p.Labels[label]; name != "" {
			p.warn("the label %s names the pod's state, so all functions with its value share it: keep it, or add the label %s: %s", label, cloudstateService, name)
			return name
		}
	}
	if labelValue.MatchString(p.workload) {
		p.warn("the pod's state has the name of its workload, and is left behind if that is renamed: add the label %s: %s", cloudstateService, p.workload)
		return p.workload
	}
	p.refuse(a, cloudstateEnabled, "the state of the pod needs a name: add the label %s", cloudstateService)
	return ""
}

// workloadOf returns the name of the Deployment, StatefulSet or DaemonSet that an object is or belongs to, or "". The name
// stays the same across rollouts.
func workloadOf(kind string, m kube.Metadata) string {
	workloads := []string{"Deployment", "StatefulSet", "DaemonSet"}
	if slices.Contains(workloads, kind) {
		return m.Name
	}
	for _, owner := range m.OwnerReferences {
		deployment, hasHash := strings.CutSuffix(owner.Name, "-"+m.Labels["pod-template-hash"])
		switch {
		case slices.Contains(workloads, owner.Kind):
			return owner.Name
		case owner.Kind == "ReplicaSet" && hasHash:
			return deployment
		}
	}
	return ""
}

// function returns the index of the user function's container, and that of its port or -1.
func (p *pod) function() (function, taken int) {
	for i, c := range p.Containers {
		if taken := slices.IndexFunc(c.Ports, func(p port) bool { return p.Name == functionPortName }); taken >= 0 {
			return i, taken
		}
	}
	function = slices.IndexFunc(p.Containers, func(c container) bool { return c.Name == functionName })
	if function < 0 {
		function = 0
		for i, c := range p.Containers { // the first if it has a port, or else the last with one
			if slices.ContainsFunc(c.Ports, isTCP) && !slices.ContainsFunc(p.Containers[0].Ports, isTCP) {
				function = i
			}
		}
		if len(p.Containers) > 1 {
			p.warn("container %s is taken for the function: to choose, name the function's port %s", p.Containers[function].Name, functionPortName)
		}
	}
	return function, slices.IndexFunc(p.Containers[function].Ports, isTCP)
}

func isTCP(p port) bool { return p.Protocol == "" || p.Protocol == "TCP" }

func (p *pod) declares(number int) bool {
	return slices.ContainsFunc(slices.Concat(p.Containers, p.InitContainers), func(c container) bool { return c.declares(number) })
}

func (c *container) declares(number int) bool {
	return slices.ContainsFunc(c.Ports, func(p port) bool { return p.ContainerPort == number })
}

// keepProbes gives the probes of a container the number of a port that has left it. The kubelet looks for
// the name only in that container.
func (p *pod) keepProbes(index int, moved port) {
	for i, probe := range p.Containers[index].probes() {
		if probe.HTTPGet.Port == moved.Name {
			p.add(containerPath(index, probeNames[i]+"/httpGet/port"), moved.ContainerPort)
		} else if probe.TCPSocket.Port == moved.Name {
			p.add(containerPath(index, probeNames[i]+"/tcpSocket/port"), moved.ContainerPort)
		}
	}
}

// moveProbes leads the TCP probes of a function's port to the proxy. The kubelet connects to the address of
// the pod, so it would never reach a function at 127.0.0.1.
func (p *pod) moveProbes(index, private, public int) {
	for i, probe := range p.Containers[index].probes() {
		if probe.TCPSocket.Port == float64(private) {
			p.add(containerPath(index, probeNames[i]+"/tcpSocket/port"), public)
		}
	}
}

var probeNames = []string{"startupProbe", "livenessProbe", "readinessProbe"}

// probes returns the probes in the order of probeNames.
func (c *container) probes() []*probe {
	none := new(probe)
	return []*probe{cmp.Or(c.StartupProbe, none), cmp.Or(c.LivenessProbe, none), cmp.Or(c.ReadinessProbe, none)}
}
