package inject

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/cli/kubernetes/kube"
	"github.com/holdfast-io/holdfast/internal/cli/runner"
)

// podSpec has the members of a pod that decide its patch.
type podSpec struct {
	Containers, InitContainers []container
	Volumes, ImagePullSecrets  []named
	RestartPolicy              string
	SecurityContext            identity
	Resources                  Resources

	TerminationGracePeriodSeconds *int
}

// identity is a part of the securityContext of a pod or a container.
type identity struct{ RunAsUser, RunAsGroup, FSGroup *int64 }

type container struct {
	Name            string
	Env             []variable
	Ports           []port
	VolumeMounts    []mount
	Args            []string
	Resources       Resources
	Lifecycle       *lifecycle
	SecurityContext identity

	StartupProbe, LivenessProbe, ReadinessProbe *probe
}

type named struct {
	Name string `json:"name"`
}

type variable struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

type port struct {
	Name          string `json:"name,omitempty"`
	ContainerPort int    `json:"containerPort"`
	Protocol      string `json:"protocol,omitempty"`
	HostPort      int    `json:"hostPort,omitempty"`
	HostIP        string `json:"hostIP,omitempty"`
}

type mount struct {
	Name      string `json:"name"`
	MountPath string `json:"mountPath"`
	SubPath   string `json:"subPath,omitempty"`
	ReadOnly  bool   `json:"readOnly,omitempty"`
}

type probe struct{ HTTPGet, TCPSocket endpoint }

// endpoint is the target of a probe.
type endpoint struct {
	Port               any // a name or a number; nil: the probe is of another kind
	Scheme, Host, Path string
	HTTPHeaders        []variable
}

// Object is a part of a manifest.
type Object = map[string]any

// operation is a part of a JSON patch, as in RFC 6902.
type operation struct {
	Op    string `json:"op"`
	Path  string `json:"path"`
	Value any    `json:"value"`
}

// pod is a pod or a template, with the patch for it. Its members follow the patch, except for
// containers that are added, so those are added last.
type pod struct {
	*findings
	kube.Metadata
	podSpec
	config    Config
	namespace string
	workload  string         // see workloadOf
	limits    func() []Limit // of the namespace
}

func (p *pod) inject() {
	a := annotations(p.Annotations)
	p.checkNames(a)
	p.refuseScaling(a)
	p.checkNamespace(a)

	forKAR := a.has(karApp)
	forCloudstate := p.boolean(a, cloudstateEnabled, false)
	for _, name := range ofPods {
		switch {
		case !a.has(name):
		case !forKAR && strings.HasPrefix(name, karPrefix):
			p.refuse(a, name, "it needs the annotation %s", karApp)
		case name == ownKARPath && a[karContainer] != "false":
			p.refuse(a, name, `it needs the annotation %s: "false"`, karContainer)
		case strings.HasPrefix(name, ownPrefix) && !forCloudstate && (!forKAR || name == ownSpread || name == ownShare):
			p.warn("annotation %s has no effect on this pod", name)
		}
	}

	switch {
	case len(p.Containers) == 0: // the API server refuses the pod
	case forKAR && forCloudstate:
		p.refuse(a, cloudstateEnabled, "the pod also has %s: remove one of the two", karApp)
	case forKAR:
		p.injectKAR(a)
	case forCloudstate:
		p.injectCloudstate(a)
	}
}

// add adds a member to an object, or replaces it.
func (p *pod) add(path string, value any) { p.patch = append(p.patch, operation{"add", path, value}) }

// insert adds an item to a list of a length, which is absent if it is empty. The index "-" is the end.
func (p *pod) insert(path string, length int, index string, item any) {
	if length == 0 {
		p.add(path, []any{item})
	} else {
		p.add(path+"/"+index, item)
	}
}

// addLabel leaves an existing label alone, because a controller may select the pod by it.
func (p *pod) addLabel(name, value string) {
	if _, ok := p.Labels[name]; ok || value == "" {
		return
	}
	if len(p.Labels) == 0 {
		p.Labels = map[string]string{}
		p.add("/metadata/labels", Object{})
	}
	p.Labels[name] = value
	p.add("/metadata/labels/"+strings.ReplaceAll(name, "/", "~1"), value)
}

func (p *pod) addVolume(volume Object) {
	if name := (named{fmt.Sprint(volume["name"])}); !slices.Contains(p.Volumes, name) {
		p.insert("/spec/volumes", len(p.Volumes), "-", volume)
		p.Volumes = append(p.Volumes, name)
	}
}

func containerPath(index int, member string) string {
	return fmt.Sprintf("/spec/containers/%d/%s", index, member)
}

// addMount leaves a container alone that has its own mount at the path.
func (p *pod) addMount(index int, m mount) {
	c := &p.Containers[index]
	if !slices.ContainsFunc(c.VolumeMounts, func(other mount) bool { return strings.TrimSuffix(other.MountPath, "/") == m.MountPath }) {
		p.insert(containerPath(index, "volumeMounts"), len(c.VolumeMounts), "-", m)
		c.VolumeMounts = append(c.VolumeMounts, m)
	}
}

// lookUp returns the value of a variable. Of several with one name, the last counts.
func (c *container) lookUp(name string) (value string, ok bool) {
	for _, v := range slices.Backward(c.Env) {
		if v.Name == name {
			return v.Value, true
		}
	}
	return "", false
}

// setVariable hides the container's own value.
func (p *pod) setVariable(index int, name, text string) {
	c, v := &p.Containers[index], variable{name, literal(text)}
	if old, ok := c.lookUp(name); ok && old == v.Value {
		return
	} else if ok {
		p.warn("container %s: %s becomes %.50q, not %.50q", c.Name, name, text, old)
	}
	p.insert(containerPath(index, "env"), len(c.Env), "-", v)
	c.Env = append(c.Env, v)
}

// defaultVariable keeps the container's own value.
func (p *pod) defaultVariable(index int, name, text string) {
	if _, ok := p.Containers[index].lookUp(name); !ok {
		p.setVariable(index, name, text)
	}
}

// literal protects an argument or a variable from the kubelet, which replaces $(NAME), and $$ with $.
func literal(text string) string { return strings.ReplaceAll(text, "$", "$$") }

// has reports whether the webhook has added a container before. It refuses, for the annotation that asks
// for the container, a container of the user with that name.
func (p *pod) has(name, annotation string) bool {
	for _, c := range slices.Concat(p.Containers, p.InitContainers) {
		if c.Name == name {
			if _, ours := c.lookUp(runner.ClientDirectory); !ours {
				p.refuse(p.Annotations, annotation, "it adds a container %s: rename or remove the pod's own", name)
			}
			return true
		}
	}
	return false
}

// addSidecar adds a container at an index. In a pod that is meant to end, it becomes an init container that
// keeps running: the kubelet starts the others after its first probe, and ends it after them.
func (p *pod) addSidecar(index string, sidecar Object) {
	if !p.ends() {
		p.insert("/spec/containers", len(p.Containers), index, sidecar)
		return
	}
	sidecar["restartPolicy"] = "Always"
	sidecar["startupProbe"] = startup(sidecar["livenessProbe"].(Object)["httpGet"].(Object))
	p.insert("/spec/initContainers", len(p.InitContainers), "-", sidecar)
}

const (
	// startSecondsMax is twice the time for which a sidecar waits for its server.
	startSecondsMax = 120
	// imageUser is the user of our image.
	imageUser = 65532
	// imageName is that of our image, without a tag.
	imageName = "ghcr.io/holdfast-io/holdfast"
)

// container returns a container of our image that fits the Pod Security level "restricted". It finds its
// credentials in a directory.
func (p *pod) container(name, credentials string, arguments []string) Object {
	literals := make([]string, len(arguments))
	for i, argument := range arguments {
		literals[i] = literal(argument)
	}
	return Object{
		"name": name, "image": p.config.Image, "args": literals,
		"env":       []variable{{"HOLDFAST_SERVER", literal(p.config.Server)}, {runner.ClientDirectory, credentials}},
		"resources": p.resources(), "securityContext": p.securityContext(),
		"terminationMessagePolicy": "FallbackToLogsOnError",
	}
}

// securityContext has the user and the group of the application, which a policy may demand. The user is never root.
func (p *pod) securityContext() Object {
	security := Object{
		"runAsNonRoot": true, "allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true,
		"capabilities": Object{"drop": []string{"ALL"}}, "seccompProfile": Object{"type": "RuntimeDefault"},
	}
	user, group := p.SecurityContext.RunAsUser, p.SecurityContext.RunAsGroup
	for _, c := range p.Containers {
		user = cmp.Or(user, c.SecurityContext.RunAsUser)
		group = cmp.Or(group, c.SecurityContext.RunAsGroup)
	}
	if user != nil {
		security["runAsUser"] = cmp.Or(*user, imageUser)
	} else if !strings.HasPrefix(p.config.Image, imageName+":") && !strings.HasPrefix(p.config.Image, imageName+"@") {
		security["runAsUser"] = imageUser // with runAsNonRoot, the kubelet refuses an image without a numeric USER
	}
	if group != nil {
		security["runAsGroup"] = *group
	}
	return security
}

// optionalSecret returns a volume that is empty while the namespace lacks the Secret.
func optionalSecret(volume, secret string) Object {
	return Object{"name": volume, "secret": Object{"secretName": secret, "optional": true}}
}

func httpGet(path string, port int, secure bool) Object {
	get := Object{"path": path, "port": port}
	if secure {
		get["scheme"] = "HTTPS"
	}
	return get
}

func startup(get Object) Object {
	return Object{"httpGet": get, "periodSeconds": 1, "failureThreshold": startSecondsMax}
}

// liveness returns a probe that restarts a container after a minute without an answer.
func liveness(get Object) Object {
	return Object{"httpGet": get, "timeoutSeconds": 5, "failureThreshold": 6}
}
