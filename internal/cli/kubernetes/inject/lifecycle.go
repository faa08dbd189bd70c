package inject

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
)

// This file ties the ends of a pod's containers together (docs/design/sidecar.md#containers-end-alone).

const (
	// graceSecondsDefault is Kubernetes' default of terminationGracePeriodSeconds.
	graceSecondsDefault = 30
	// finishSeconds is the time for the calls in progress at the end of a pause.
	finishSeconds = 2
	// lateKillSeconds exceeds the two seconds that the kubelet adds to the grace period after a long preStop hook.
	lateKillSeconds = 5
)

type lifecycle struct {
	PreStop *struct{ Sleep *struct{ Seconds int } }
}

// ends reports whether the pod is meant to end.
func (p *pod) ends() bool { return p.RestartPolicy == "Never" || p.RestartPolicy == "OnFailure" }

// drain returns the flag with which a sidecar serves through the pauses of the other containers, if there are any.
// If they serve calls, it gives a pause to those without one. The kubelet orders the stop of a pod that ends.
func (p *pod) drain(serves bool) (flags []string) {
	most, seconds := p.graceSeconds()-finishSeconds, 0
	if p.ends() {
		return nil
	}
	ours := min(p.config.DrainSeconds, most/2) // the application keeps time for its own end
	for i, c := range p.Containers {
		switch hook := cmp.Or(c.Lifecycle, new(lifecycle)).PreStop; {
		case hook != nil && hook.Sleep != nil:
			seconds = max(seconds, hook.Sleep.Seconds+finishSeconds)
		case hook != nil:
			seconds = most
		case serves && ours > 0:
			seconds = max(seconds, ours)
			if c.Lifecycle == nil {
				p.add(containerPath(i, "lifecycle"), Object{})
			}
			p.add(containerPath(i, "lifecycle/preStop"), Object{"sleep": Object{"seconds": ours + finishSeconds}})
		}
	}
	return drainFlag(min(seconds, most))
}

// stopTimeFlag makes KAR's sidecar keep its running methods until the kubelet has killed the application.
func (p *pod) stopTimeFlag() string {
	return fmt.Sprintf("-stop_timeout=%ds", max(p.graceSeconds(), 0)+lateKillSeconds)
}

func (p *pod) graceSeconds() int {
	return *cmp.Or(p.TerminationGracePeriodSeconds, new(graceSecondsDefault))
}

func drainFlag(seconds int) []string {
	if seconds <= 0 {
		return nil
	}
	return []string{fmt.Sprintf("--drain=%ds", seconds)}
}

// probeApplication makes the kubelet restart an application that has outlived its sidecar, and returns the flag for that.
func (p *pod) probeApplication(line karLine) (flags []string) {
	const risk = `after a crash of the sidecar, nothing restarts the application: %s, or set ` + karContainer + `: "false"`
	index := slices.IndexFunc(p.Containers, func(c container) bool { return len(p.Containers) == 1 || c.declares(line.appPort) })
	if p.ends() { // such a client may shut its sidecar down, and go on
		return nil
	}
	if index < 0 {
		p.warn(risk, fmt.Sprintf("declare the port %d in its container", line.appPort))
		return nil
	}
	c := &p.Containers[index]
	started := c.chain(sidecar.StartedPath, c.StartupProbe, line)
	alive := c.chain(sidecar.AlivePath, c.LivenessProbe, line)
	if started == nil || alive == nil {
		p.warn(risk, "use httpGet without a host in its startupProbe and livenessProbe")
		return nil
	}
	p.setProbe(containerPath(index, "startupProbe"), c.StartupProbe, startup(started))
	p.setProbe(containerPath(index, "livenessProbe"), c.LivenessProbe, Object{"httpGet": alive, "periodSeconds": 2, "timeoutSeconds": 5})
	return []string{"-app_probes"}
}

// chain returns an httpGet for a path of the sidecar and then for the container's own probe, if it has one.
// It returns nil if the sidecar cannot pass that probe on.
func (c *container) chain(path string, own *probe, line karLine) Object {
	if own == nil {
		return httpGet(path, line.runtimePort, line.secure)
	}

	path += "?" + sidecar.OwnProbe + "="
	if own.TCPSocket.Host == "" && c.portNumber(own.TCPSocket.Port) == line.appPort {
		return httpGet(path+sidecar.OwnPort, line.runtimePort, line.secure)
	}

	e, number := own.HTTPGet, c.portNumber(own.HTTPGet.Port)
	to, err := url.Parse(e.Path)
	namesHost := func(h variable) bool { return strings.EqualFold(h.Name, "Host") || strings.EqualFold(h.Name, "Origin") }
	if err != nil || to.Opaque != "" || number == 0 || e.Host != "" || slices.ContainsFunc(e.HTTPHeaders, namesHost) {
		return nil
	}

	to.Scheme = strings.ToLower(cmp.Or(e.Scheme, "http"))
	to.Host = fmt.Sprint(":", number)
	get := httpGet(path+url.QueryEscape(to.String()), line.runtimePort, line.secure)
	if len(e.HTTPHeaders) > 0 {
		get["httpHeaders"] = e.HTTPHeaders
	}
	return get
}

// portNumber returns the number of a probe's port, or 0.
func (c *container) portNumber(nameOrNumber any) int {
	if i := slices.IndexFunc(c.Ports, func(p port) bool { return p.Name == nameOrNumber }); i >= 0 {
		return c.Ports[i].ContainerPort
	}
	number, _ := nameOrNumber.(float64)
	return int(number)
}

// setProbe keeps the times and thresholds of the container's own probe.
func (p *pod) setProbe(path string, own *probe, ours Object) {
	if own == nil {
		p.add(path, ours)
		return
	}
	if own.TCPSocket.Port != nil {
		p.patch = append(p.patch, operation{Op: "remove", Path: path + "/tcpSocket"})
	}
	p.add(path+"/httpGet", ours["httpGet"])
}

// followNamespace corrects the application of a sidecar whose pod was copied from another namespace.
func (p *pod) followNamespace(name, flag string) {
	correct := func(member string, containers []container) {
		for i, c := range containers {
			at := slices.IndexFunc(c.Args, func(argument string) bool { return strings.HasPrefix(argument, flag) })
			if c.Name != name || at < 0 || annotations(p.Annotations).has(ownNamespace) {
				continue
			}
			if before, app, ok := strings.Cut(c.Args[at], "."); ok && before != flag+p.namespace {
				p.patch = append(p.patch, operation{"replace", fmt.Sprintf("/spec/%s/%d/args/%d", member, i, at), flag + p.namespace + "." + app})
			}
		}
	}
	correct("containers", p.Containers)
	correct("initContainers", p.InitContainers)
}
