package inject

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
)

// This file ties the ends of a pod's containers together (docs/adr/0091).

const (
	// graceSecondsDefault is Kubernetes' default of terminationGracePeriodSeconds.
	graceSecondsDefault = 30
	// finishSeconds is the time for the calls in progress at the end of a pause.
	finishSeconds = 2
)

type lifecycle struct {
	PreStop *struct{ Sleep *struct{ Seconds int } }
}

// ends reports whether the pod is meant to end.
func (p *pod) ends() bool { return p.RestartPolicy == "Never" || p.RestartPolicy == "OnFailure" }

// drain returns the flag with which a sidecar serves through the pauses of the other containers, if there are any.
// If they serve calls, it gives a pause to those without one. The kubelet orders the stop of a pod that ends.
func (p *pod) drain(serves bool) (flags []string) {
	most, seconds := *cmp.Or(p.TerminationGracePeriodSeconds, new(graceSecondsDefault))-finishSeconds, 0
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
			if seconds = max(seconds, ours); c.Lifecycle == nil {
				p.add(containerPath(i, "lifecycle"), Object{})
			}
			p.add(containerPath(i, "lifecycle/preStop"), Object{"sleep": Object{"seconds": ours + finishSeconds}})
		}
	}
	return drainFlag(min(seconds, most))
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
	switch {
	case p.ends(): // such a client may shut its sidecar down, and go on
	case index < 0:
		p.warn(risk, fmt.Sprintf("declare the port %d in its container", line.appPort))
	case p.Containers[index].StartupProbe != nil || p.Containers[index].LivenessProbe != nil:
		p.warn(risk, "remove its startupProbe and livenessProbe")
	default:
		p.add(containerPath(index, "startupProbe"), startup(httpGet(sidecar.StartedPath, line.runtimePort, line.secure)))
		p.add(containerPath(index, "livenessProbe"), Object{"httpGet": httpGet(sidecar.AlivePath, line.runtimePort, line.secure), "periodSeconds": 2, "timeoutSeconds": 5})
		return []string{"-app_probes"}
	}
	return nil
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
