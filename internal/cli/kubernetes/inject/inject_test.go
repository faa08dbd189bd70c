package inject_test

// These tests send reviews to the handler, and apply its patches as an API server does. The tests of
// cmd/holdfast do the same with a real one, and run the commands.

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/holdfast-io/holdfast/internal/cli/kubernetes/inject"
)

var config = inject.Config{Image: "holdfast:1", Server: "https://holdfast.system:7070", Log: slog.New(slog.DiscardHandler)}

func encode(value any) []byte {
	text, _ := json.Marshal(value)
	return text
}

// parse returns a manifest as package json decodes it.
func parse(t *testing.T, manifest string) (value any) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(manifest), &value); err != nil {
		t.Fatalf("%s: %v", manifest, err)
	}
	json.Unmarshal(encode(value), &value)
	return value
}

type answer struct {
	UID, PatchType string
	Allowed        bool
	Status         struct{ Message string }
	Patch          []byte
	Warnings       []string
}

type operation struct {
	Op, Path string
	Value    any
}

func (a answer) operations() (patch []operation) {
	json.Unmarshal(a.Patch, &patch)
	return patch
}

func review(t *testing.T, c inject.Config, namespace, kind string, object, old any) answer {
	t.Helper()
	body := encode(inject.Object{"apiVersion": "admission.k8s.io/v1", "request": inject.Object{
		"uid": "7", "namespace": namespace, "kind": inject.Object{"kind": kind}, "object": object, "oldObject": old}})
	w := httptest.NewRecorder()
	inject.New(c).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/inject", bytes.NewReader(body)))
	var got struct{ Response answer }
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || got.Response.UID != "7" || (got.Response.PatchType == "JSONPatch") != (got.Response.Patch != nil) {
		t.Fatalf("got %d %s, want an AdmissionReview for the request", w.Code, w.Body)
	}
	return got.Response
}

// apply performs an operation of RFC 6902, and panics if its path is wrong.
func apply(to any, path []string, o operation) any {
	if len(path) == 0 {
		return o.Value
	}
	if members, ok := to.(map[string]any); ok {
		name := strings.ReplaceAll(path[0], "~1", "/")
		if len(path) == 1 && o.Op == "remove" {
			delete(members, name)
			return members
		}
		members[name] = apply(members[name], path[1:], o)
		return members
	}
	items := to.([]any)
	index, err := strconv.Atoi(path[0])
	if err != nil {
		index = len(items)
	}
	if len(path) == 1 && o.Op == "add" {
		return slices.Insert(items, index, o.Value)
	}
	items[index] = apply(items[index], path[1:], o)
	return items
}

// injected returns the pod that the API server would store.
func injected(t *testing.T, c inject.Config, namespace, manifest string) any {
	t.Helper()
	pod := parse(t, manifest)
	a := review(t, c, namespace, "Pod", pod, nil)
	if !a.Allowed {
		t.Fatalf("%s: refused: %s", manifest, a.Status.Message)
	}
	for _, o := range a.operations() {
		pod = apply(pod, strings.Split(o.Path, "/")[1:], o)
	}
	return pod
}

// at returns the value at a path with spaces. A step into a list is an index, or * for all items.
func at(value any, path string) any {
	if path == "" {
		return value
	}
	step, rest, _ := strings.Cut(path, " ")
	items, isList := value.([]any)
	if members, ok := value.(map[string]any); ok {
		return at(members[step], rest)
	} else if index, err := strconv.Atoi(step); err == nil && index < len(items) {
		return at(items[index], rest)
	} else if step != "*" || !isList {
		return nil
	}
	var all []any
	for _, item := range items {
		all = append(all, at(item, rest))
	}
	return all
}

// expect compares the values at paths with texts in YAML, which alternate.
func expect(t *testing.T, value any, pairs ...string) {
	t.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		if got, want := at(value, pair[0]), parse(t, pair[1]); !reflect.DeepEqual(got, want) {
			t.Errorf("%s:\n got %s\nwant %s", pair[0], encode(got), encode(want))
		}
	}
}

func podWith(annotations string) string {
	return fmt.Sprintf(`{metadata: {labels: {cloudstate.io/stateful-service: cart}, annotations: {%s}}, spec: {containers: [{name: main}]}}`, annotations)
}

const (
	kar        = `kar.ibm.com/app: hello, `
	inside     = kar + `kar.ibm.com/sidecarContainer: "false", `
	cloudstate = `cloudstate.io/enabled: "true", `
)

func TestKARGetsASidecar(t *testing.T) {
	expect(t, injected(t, config, "shop", podWith(kar+`kar.ibm.com/service: greeter, kar.ibm.com/actors: "A, B", kar.ibm.com/appPort: "9080",
		kar.ibm.com/verbose: Debug, kar.ibm.com/extraArgs: "-h2c, -actor_collector_interval,1d,"`)),
		"metadata labels", `{cloudstate.io/stateful-service: cart, kar.ibm.com/app: hello, kar.ibm.com/service: greeter}`,
		"spec containers * name", `[kar, main]`,
		"spec containers 0 args", `[kar, run, -app=shop.hello, -kubernetes_mode, -app_port=9080, -runtime_port=3500, -service=greeter, "-actors=A,B",
			-v=Debug, -h2c, -actor_collector_interval, 1d, -stop_timeout=35s, -app_probes]`,
		"spec containers 0 env * value", `["https://holdfast.system:7070", /var/run/secrets/kar.ibm.com]`,
		"spec containers 0 ports", `[{name: kar, containerPort: 3500}]`,
		"spec containers 0 livenessProbe httpGet", `{path: /kar/v1/system/health, port: 3500}`,
		"spec containers 1 env", `[{name: KAR_APP, value: hello}, {name: KAR_APP_PORT, value: "9080"}, {name: KAR_RUNTIME_PORT, value: "3500"}]`,
		"spec containers * volumeMounts 0 mountPath", `[/var/run/secrets/kar.ibm.com, /var/run/secrets/kar.ibm.com]`,
		"spec volumes * secret", `[{secretName: kar.ibm.com.runtime-config, optional: true}]`,
		"spec imagePullSecrets", `[{name: kar.ibm.com.image-pull}]`)
}

func TestKARInsideAnImageGetsOurBinary(t *testing.T) {
	expect(t, injected(t, config, "shop", podWith(inside+`kar.ibm.com/actors: A, kar.ibm.com/extraArgs: "-h2c,-v info"`)),
		"spec containers * name", `[main]`,
		"spec initContainers * args", `[[kar, install, /copy/kar]]`,
		"spec containers 0 env * name", `[KAR_APP, KAR_APP_PORT, KAR_RUNTIME_PORT, KAR_SIDECAR_IN_CONTAINER, KAR_EXTRA_ARGS,
			HOLDFAST_KAR_NAMESPACE, HOLDFAST_SERVER, HOLDFAST_CLIENT_DIR]`,
		"spec containers 0 env * value", `[hello, "8080", "3500", "true", "-kubernetes_mode -app_port=8080 -runtime_port=3500 -actors=A -h2c -v info",
			shop, "https://holdfast.system:7070", /var/run/secrets/kar.ibm.com]`,
		"spec containers 0 volumeMounts * mountPath", `[/var/run/secrets/kar.ibm.com, /kar/bin/kar, /opt/kar/bin/kar]`,
		"spec containers 0 volumeMounts * subPath", `[null, kar, kar]`)
	expect(t, injected(t, config, "shop", podWith(inside+`holdfast.io/kar-path: /usr/bin/kar`)),
		"spec containers 0 volumeMounts * mountPath", `[/var/run/secrets/kar.ibm.com, /usr/bin/kar]`)
}

func TestProxyTakesThePortOfTheFunction(t *testing.T) {
	for _, c := range []struct{ containers, ports, function string }{
		{`{name: a}`, `[null, [{name: user-port, containerPort: 8013}]]`, "8080"},
		{`{name: a, ports: [{containerPort: 9}]}`, `[[{containerPort: 8080}], [{containerPort: 9}]]`, "8080"},
		{`{name: a, ports: [{containerPort: 8081}, {name: user-port, containerPort: 8080, hostPort: 80}]}`,
			`[[{containerPort: 8081}, {containerPort: 8082}], [{name: user-port, containerPort: 8080, hostPort: 80}]]`, "8082"},
		{`{name: a, ports: [{containerPort: 8080}]}, {name: user-function, ports: [{containerPort: 53, protocol: UDP}]}`,
			`[[{containerPort: 8080}], [{containerPort: 53, protocol: UDP}], [{name: user-port, containerPort: 8013}]]`, "8081"},
	} {
		pod := injected(t, config, "shop", strings.Replace(podWith(cloudstate), "{name: main}", c.containers, 1))
		proxy := strings.Count(c.containers, "name: user-function") + 1
		expect(t, pod, "spec containers * ports", c.ports,
			fmt.Sprint("spec containers ", proxy, " args 4"), "--user-function=127.0.0.1:"+c.function,
			fmt.Sprint("spec containers ", proxy-1, " env"), `[{name: PORT, value: "`+c.function+`"}, {name: HOST, value: 127.0.0.1}]`)
	}
	expect(t, injected(t, config, "shop", strings.Replace(podWith(cloudstate), "name: main",
		`name: a, ports: [{name: grpc, containerPort: 9}], livenessProbe: {tcpSocket: {port: grpc}}, readinessProbe: {httpGet: {port: other}}`, 1)),
		"spec containers 0 livenessProbe tcpSocket port", "9", "spec containers 0 readinessProbe httpGet port", "other")
}

func TestKubeletProbesNoPortOnLoopback(t *testing.T) {
	for env, want := range map[string]string{``: "8013", `{name: HOST, value: 0.0.0.0}`: "8080"} {
		expect(t, injected(t, config, "shop", strings.Replace(podWith(cloudstate), "name: main",
			`name: a, env: [`+env+`], readinessProbe: {tcpSocket: {port: 8080}}, livenessProbe: {tcpSocket: {port: 9}}`, 1)),
			"spec containers 0 readinessProbe tcpSocket port", want, "spec containers 0 livenessProbe tcpSocket port", "9")
	}
}

func TestNamespacesShareNoStateUnlessAsked(t *testing.T) {
	for _, c := range []struct{ annotations, path, want string }{
		{kar, "args 2", "-app=NS.hello"},
		{kar + `holdfast.io/namespace: all`, "args 2", "-app=all.hello"},
		{kar + `holdfast.io/namespace: ""`, "args 2", "-app=hello"},
		{inside, "env 5 value", "NS"},
		{inside + `holdfast.io/namespace: ""`, "env 5 value", `""`},
		{cloudstate, "args 2", "--app=NS.cart"},
		{cloudstate + `cloudstate.io/stateful-service: wishes`, "args 2", "--app=NS.wishes"},
		{cloudstate + `holdfast.io/namespace: all`, "args 2", "--app=all.cart"},
	} {
		for _, namespace := range []string{"shop", "staging"} {
			expect(t, injected(t, config, namespace, podWith(c.annotations)),
				fmt.Sprint("spec containers ", strings.Count(c.annotations, "enabled"), " ", c.path), strings.ReplaceAll(c.want, "NS", namespace))
		}
	}
	if a, b := inject.CloudstateApp("a-b", "c", nil), inject.CloudstateApp("a", "b-c", nil); a == b {
		t.Errorf("two services are both %s", a)
	}
	unnamed := strings.Replace(podWith(cloudstate), "cloudstate.io/stateful-service", "app", 1)
	expect(t, injected(t, config, "shop", unnamed), "spec containers 1 args 2", "--app=shop.cart")
	if a := review(t, config, "shop", "Pod", parse(t, strings.Replace(unnamed, "app:", "tier:", 1)), nil); a.Allowed {
		t.Error("a pod whose state has no name is allowed")
	}
}

func TestPortIsInsecureOnlyIfAsked(t *testing.T) {
	for _, c := range []struct {
		operator    bool
		annotations string
		want        bool
	}{
		{false, kar, false}, {true, kar, false}, {true, inside, false}, {false, kar + `holdfast.io/insecure: "true"`, true},
		{true, kar + `holdfast.io/insecure: "false"`, false}, {false, cloudstate, false}, {true, cloudstate, true},
		{false, cloudstate + `holdfast.io/insecure: "true"`, true}, {true, cloudstate + `holdfast.io/insecure: "false"`, false},
	} {
		open := config
		open.Insecure = c.operator
		if spec := string(encode(at(injected(t, open, "shop", podWith(c.annotations)), "spec"))); strings.Contains(spec, "-insecure") != c.want {
			t.Errorf("%+v: got %s", c, spec)
		}
	}
	container, volumes := inject.CloudstateProxy(config, inject.Proxy{App: "shop.cart", Function: "cart:8080", Idle: time.Minute}, nil, nil)
	expect(t, parse(t, string(encode([]any{container, volumes}))), "0 args 5", "--idle=1m0s", "0 args 8", "--tokens=/var/run/secrets/holdfast.io/proxy/tokens",
		"0 readinessProbe httpGet", `{path: /readyz, port: 8013, scheme: HTTPS}`, "0 securityContext runAsGroup", "0",
		"1 * secret", `[{secretName: holdfast-client, optional: true}, {secretName: holdfast-proxy, defaultMode: 288}]`)
}

func TestSidecarDoesNotKeepAJobRunning(t *testing.T) {
	for annotations, name := range map[string]string{kar: "kar", cloudstate: "cloudstate-sidecar"} {
		for _, policy := range []string{"Never", "OnFailure"} {
			pod := injected(t, config, "shop", strings.Replace(podWith(annotations), "spec: {", "spec: {initContainers: [{name: first}], restartPolicy: "+policy+", ", 1))
			expect(t, pod, "spec containers * name", "[main]", "spec initContainers * name", "[first, "+name+"]",
				"spec initContainers 1 restartPolicy", "Always", "spec initContainers 1 startupProbe periodSeconds", "1")
		}
	}
}

func TestKubeletExpandsNoTextOfAnAnnotation(t *testing.T) {
	const actors = `kar.ibm.com/actors: "$(HOLDFAST_SERVER),Outer$$Inner"`
	expect(t, injected(t, config, "shop", podWith(kar+actors)), "spec containers 0 args 6", `"-actors=$$(HOLDFAST_SERVER),Outer$$$$Inner"`)
	expect(t, injected(t, config, "shop", podWith(inside+actors)),
		"spec containers 0 env 4 value", `"-kubernetes_mode -app_port=8080 -runtime_port=3500 -actors=$$(HOLDFAST_SERVER),Outer$$$$Inner"`)
}

// keeps reports whether a value has all that an earlier one had, in the same order.
func keeps(now, before any) bool {
	switch before := before.(type) {
	case map[string]any:
		for name, member := range before {
			if members, _ := now.(map[string]any); name != "ports" && !keeps(members[name], member) {
				return false
			}
		}
		return true
	case []any:
		items, _ := now.([]any)
		for _, item := range items {
			if len(before) > 0 && keeps(item, before[0]) {
				before = before[1:]
			}
		}
		return len(before) == 0
	}
	return now == before
}

func TestInjectionOnlyAddsAndASecondOneChangesNothing(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		one := func(texts ...string) string { return texts[random.IntN(len(texts))] }
		container := func(name string) string {
			return "{name: " + name + one("", ", env: []", ", env: [{name: PORT, value: '1'}, {name: KAR_APP, value: other}, {name: HOLDFAST_SERVER, value: a}]") +
				one("", ", ports: [{containerPort: 8080}]") + one("", ", volumeMounts: [{name: own, mountPath: /var/run/secrets/kar.ibm.com}]") + "}, "
		}
		manifest := "{metadata: {" + one("", "labels: {app: a, kar.ibm.com/app: other}, ") + "annotations: {" + one(kar, inside, cloudstate+"cloudstate.io/stateful-service: a", inside+"kar.ibm.com/actors: $A") +
			"}}, spec: {" + one("", "restartPolicy: Never, ") + one("", "volumes: [{name: own}], ") + one("", "imagePullSecrets: [{name: own}], ") +
			one("", "initContainers: ["+container("first")+"], ") + "containers: [" + container("a") + one("", container("b")) + "]}}"
		pod := injected(t, config, "shop", manifest)
		if before := parse(t, manifest); !keeps(pod, before) || reflect.DeepEqual(pod, before) {
			t.Fatalf("seed %d: %s\nbecomes %s", seed, manifest, encode(pod))
		}
		if again := review(t, config, "shop", "Pod", pod, nil); !again.Allowed || again.Patch != nil {
			t.Fatalf("seed %d: %s\nthe second answer: %s %s", seed, manifest, again.Status.Message, again.Patch)
		}
	}
}

// kinds has the manifest of each kind around that of a pod.
var kinds = map[string]string{
	"Pod": "%s", "Deployment": "{spec: {template: %s}}", "StatefulSet": "{spec: {template: %s}}", "DaemonSet": "{spec: {template: %s}}",
	"Job": "{spec: {template: %s}}", "CronJob": "{spec: {jobTemplate: {spec: {template: %s}}}}",
}

func TestWrongAnnotationIsRefusedWithItsNameAndValue(t *testing.T) {
	for _, c := range []struct{ others, name, value, advice string }{
		{"", "kar.ibm.com/app", "", "want 1 to 63"},
		{"", "kar.ibm.com/app", "a/b", "want 1 to 63"},
		{"", "kar.ibm.com/ap", "hello", "did you mean kar.ibm.com/app?"},
		{"", "kar.ibm.com/actors", "A", "needs the annotation kar.ibm.com/app"},
		{kar, "kar.ibm.com/appport", "80", "did you mean kar.ibm.com/appPort?"},
		{kar, "kar.ibm.com/colour", "red", "has app, service"},
		{kar, "kar.ibm.com/service", "my service", "want 1 to 63"},
		{kar, "kar.ibm.com/actors", "A B", "separated by commas"},
		{kar, "kar.ibm.com/appPort", "65536", "want a port"},
		{kar, "kar.ibm.com/appPort", "3500", "different ports"},
		{kar, "kar.ibm.com/runtimePort", "0", "want a port"},
		{kar, "kar.ibm.com/verbose", "loud", "want error"},
		{kar, "kar.ibm.com/sidecarContainer", "no", `want "true" or "false"`},
		{kar, "kar.ibm.com/extraArgs", "-h2", "not defined"},
		{kar, "kar.ibm.com/extraArgs", "-h2c -cancel", "separated by commas"},
		{kar, "kar.ibm.com/extraArgs", "-actor_busy_timeout,soon", "want a duration"},
		{kar, "kar.ibm.com/extraArgs", "-h2c,sh", `"sh" is not a flag`},
		{kar, "kar.ibm.com/extraArgs", "-h2c,--", `"--" is not a flag`},
		{kar, "kar.ibm.com/extraArgs", "--app=other", "with the annotation kar.ibm.com/app"},
		{kar, "kar.ibm.com/extraArgs", "-data,/tmp", "would end with the pod"},
		{kar, "kar.ibm.com/extraArgs", "-idle,5m", "holdfast.io/idle"},
		{inside, "kar.ibm.com/actors", "A*", "the shell"},
		{inside, "holdfast.io/kar-path", "bin/kar", "absolute path"},
		{kar, "holdfast.io/kar-path", "/bin/kar", "it needs"},
		{kar, "holdfast.io/resources", `{"limit":{}}`, "want JSON"},
		{kar, "holdfast.io/resources", `{"limits":{"memory":"1GB"}}`, "want an amount"},
		{kar, "holdfast.io/resources", `{"limits":{"cpu":1},"requests":{"cpu":2}}`, "above its limit"},
		{kar, "holdfast.io/namespace", "a.b", "name of a namespace"},
		{kar, "holdfast.io/idle", "5m", "metadata of a Deployment"},
		{kar, "cloudstate.io/enabled", "true", "one of the two"},
		{"", "cloudstate.io/enabled", "yes", `want "true" or "false"`},
		{"", "cloudstate.io/enable", "true", "did you mean cloudstate.io/enabled?"},
		{cloudstate, "cloudstate.io/stateful-service", "a b", "want 1 to 63"},
		{cloudstate, "cloudstate.io/stateful-servce", "a", "did you mean"},
		{cloudstate, "holdfast.io/spread", "yes", `want "true" or "false"`},
		{cloudstate, "holdfast.io/insecure", "1", `want "true" or "false"`},
	} {
		for kind, around := range kinds {
			a := review(t, config, "shop", kind, parse(t, fmt.Sprintf(around, podWith(fmt.Sprintf("%s%s: %q", c.others, c.name, c.value)))), nil)
			if text := a.Status.Message; a.Allowed || a.Patch != nil || !strings.Contains(text, fmt.Sprintf("%s is %q", c.name, c.value)) || !strings.Contains(text, c.advice) {
				t.Errorf("%s with %s: %q: got %q, want a refusal with %q", kind, c.name, c.value, text, c.advice)
			}
		}
	}
	if a := review(t, config, "shop", "Pod", parse(t, strings.Replace(podWith(kar), "main", "kar", 1)), nil); !strings.Contains(a.Status.Message, "rename") {
		t.Errorf("a container with the name of ours: got %+v, want a refusal", a)
	}
}

func TestAnnotationsOfOwnersAreChecked(t *testing.T) {
	const idle, actors = "holdfast.io/idle: 5m, ", kar + "kar.ibm.com/actors: A"
	for _, c := range []struct{ kind, own, template, refusal string }{
		{"Deployment", idle, actors, ""},
		{"Deployment", idle + "holdfast.io/demand: pool/mailers", "", ""},
		{"Deployment", "holdfast.io/idle: 1d, holdfast.io/demand: cloudstate/shop.cart", "", ""},
		{"Deployment", kar, kar, ""},
		{"StatefulService", idle + `holdfast.io/spread: "true"`, "", ""},
		{"StatefulService", `holdfast.io/spread: "3"`, "", `holdfast.io/spread is "3"`},
		{"Deployment", `holdfast.io/spread: "true"`, cloudstate, "move it to the template"},
		{"StatefulService", idle + `holdfast.io/insecure: "true"`, "", ""},
		{"Deployment", `holdfast.io/idle: "5"`, actors, `holdfast.io/idle is "5"`},
		{"Deployment", `holdfast.io/idle: 0s`, actors, `holdfast.io/idle is "0s"`},
		{"Deployment", `holdfast.io/idel: 5m`, actors, `did you mean holdfast.io/idle?`},
		{"Deployment", idle + "holdfast.io/demand: mailers", "", `holdfast.io/demand is "mailers"`},
		{"Deployment", idle + "holdfast.io/demand: pool/", "", `holdfast.io/demand is "pool/"`},
		{"Deployment", idle, kar, "nothing would start"},
		{"Deployment", idle, cloudstate, "on a StatefulService"},
		{"Deployment", kar, "", "move it to the template"},
		{"StatefulSet", idle, actors, "metadata of a Deployment"},
		{"StatefulService", `holdfast.io/idle: soon`, "", `holdfast.io/idle is "soon"`},
	} {
		a := review(t, config, "shop", c.kind, parse(t, fmt.Sprintf("{metadata: {annotations: {%s}}, spec: {template: %s}}", c.own, podWith(c.template))), nil)
		if a.Allowed != (c.refusal == "") || !strings.Contains(a.Status.Message, c.refusal) || a.Patch != nil {
			t.Errorf("%+v: got %q and the patch %s", c, a.Status.Message, a.Patch)
		}
	}
}

func TestOlderMistakeDoesNotBlockAnUpdate(t *testing.T) {
	deployment := func(port string) any {
		return parse(t, fmt.Sprintf(kinds["Deployment"], podWith(kar+"kar.ibm.com/appPort: "+port)))
	}
	if a := review(t, config, "shop", "Deployment", deployment("x"), deployment("x")); !a.Allowed || len(a.Warnings) != 1 {
		t.Errorf("the same mistake: got %+v, want a warning", a)
	}
	if a := review(t, config, "shop", "Deployment", deployment("y"), deployment("x")); a.Allowed {
		t.Error("a new mistake is allowed")
	}
}

func TestOtherPodsAreLeftAlone(t *testing.T) {
	for annotations, warnings := range map[string]int{"": 0, `cloudstate.io/enabled: "false"`: 0, "example.com/app: a": 0, "cloudstate.io/stateful-store: a": 1,
		"cloudstate.io/stateful-service-config: a": 1} {
		if a := review(t, config, "shop", "Pod", parse(t, podWith(annotations)), nil); !a.Allowed || a.Patch != nil || len(a.Warnings) != warnings {
			t.Errorf("%s: got %+v, want %d warnings and no patch", annotations, a, warnings)
		}
	}
}

func TestRequestThatIsNoReviewIsRefused(t *testing.T) {
	for _, body := range []string{"", "[]", `{"apiVersion":"admission.k8s.io/v1"}`, `{"apiVersion":"admission.k8s.io/v1beta1","request":{}}`} {
		w := httptest.NewRecorder()
		inject.New(config).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/inject", strings.NewReader(body)))
		if w.Code != http.StatusBadRequest {
			t.Errorf("%q: got %d %s, want 400", body, w.Code, w.Body)
		}
	}
}

func TestOnlyAnAnnotatedProxySharesEntities(t *testing.T) {
	for annotations, want := range map[string]bool{cloudstate: false, cloudstate + `holdfast.io/share-entities: "true"`: true} {
		spec := string(encode(at(injected(t, config, "shop", podWith(annotations)), "spec")))
		if strings.Contains(spec, "--share-entities") != want {
			t.Errorf("%s: got %s, want the flag: %t", annotations, spec, want)
		}
	}
}

func TestOnlyAnAnnotatedProxySpreads(t *testing.T) {
	const spread = `holdfast.io/spread: "true"`
	for annotations, want := range map[string]bool{cloudstate: false, cloudstate + spread: true, cloudstate + `holdfast.io/spread: "false"`: false, kar + spread: false} {
		spec := string(encode(at(injected(t, config, "shop", podWith(annotations)), "spec")))
		if strings.Contains(spec, "--spread") != want {
			t.Errorf("%s: got %s, want the flag: %t", annotations, spec, want)
		}
	}

	warnings := review(t, config, "shop", "Pod", parse(t, podWith(kar+spread)), nil).Warnings
	if !slices.Contains(warnings, "annotation holdfast.io/spread has no effect on this pod") {
		t.Errorf("got the warnings %q for a pod of KAR, want one about the annotation", warnings)
	}
}
