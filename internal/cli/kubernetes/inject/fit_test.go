package inject_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/cli/kubernetes/inject"
)

// forms has the path of the added container for the annotations of each form of injection.
var forms = map[string]string{kar: "spec containers 0 ", inside: "spec initContainers 0 ", cloudstate: "spec containers 1 "}

// podOf returns a pod with further members in its spec and in its container.
func podOf(annotations, spec, container string) string {
	return strings.NewReplacer("spec: {", "spec: {"+spec, "name: main", "name: main, "+container).Replace(podWith(annotations))
}

func TestResourcesFollowThePodAndItsLimitRanges(t *testing.T) {
	const burstable = `requests: {cpu: 1, memory: 1Gi}, limits: {cpu: 2, memory: 2G}`
	for _, c := range []struct{ annotation, spec, own, limit, want string }{
		{want: `{requests: {cpu: 50m, memory: 64Mi}}`},
		{own: `limits: {memory: 32Mi}`, want: `{requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 512Mi}}`},
		{own: `limits: {cpu: 10m, memory: 32Mi}`, want: `{requests: {cpu: 50m, memory: 64Mi}, limits: {cpu: 50m, memory: 64Mi}}`},
		{own: `limits: {memory: 32Mi}`, limit: `max: {memory: 48Mi}`, want: `{requests: {cpu: 50m, memory: 48Mi}, limits: {memory: 48Mi}}`},
		{own: `limits: {memory: 32Mi}`, limit: `}, {type: Pod, max: {memory: 132Mi}`, want: `{requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 100Mi}}`},
		{limit: `default: {cpu: 4, memory: 8Gi}`, want: `{requests: {cpu: 500m, memory: 512Mi}, limits: {cpu: 500m, memory: 512Mi}}`},
		{limit: `default: {cpu: 4, memory: 1Gi}, defaultRequest: {cpu: 1}`, want: `{requests: {cpu: 50m, memory: 64Mi}, limits: {cpu: 4000m, memory: 1024Mi}}`},
		{spec: `resources: {limits: {cpu: 2}}, `, own: burstable, want: `{}`},
		{spec: `resources: {requests: {memory: 300Mi}}, `, limit: `default: {memory: 256Mi}`, want: `{requests: {memory: 44Mi}, limits: {memory: 256Mi}}`},
		{spec: `resources: {limits: {memory: 200Mi}}, `, own: `limits: {memory: 150Mi}`, limit: `maxLimitRequestRatio: {memory: 2}`, want: `{requests: {memory: 50Mi}, limits: {memory: 100Mi}}`},
		{own: `requests: {cpu: 1}`, want: `{requests: {cpu: 50m, memory: 64Mi}}`},
		{own: burstable, want: `{requests: {cpu: 50m, memory: 64Mi}, limits: {cpu: 500m, memory: 512Mi}}`},
		{own: `limits: {cpu: 0.2, memory: 8Gi}`, want: `{requests: {cpu: 200m, memory: 512Mi}, limits: {cpu: 200m, memory: 512Mi}}`},
		{own: burstable, limit: `min: {cpu: 1, memory: 1e8}`, want: `{requests: {cpu: 1000m, memory: "100000000"}, limits: {cpu: 1000m, memory: 512Mi}}`},
		{own: burstable, limit: `maxLimitRequestRatio: {cpu: 3, memory: 2}`, want: `{requests: {cpu: 167m, memory: 256Mi}, limits: {cpu: 500m, memory: 512Mi}}`},
		{annotation: `holdfast.io/resources: '{"limits":{"cpu":3}}'`, own: burstable, want: `{limits: {cpu: 3}}`},
	} {
		limited := config
		limited.Limits = func(context.Context, string) (limits []inject.Limit, err error) {
			err = json.Unmarshal(encode(parse(t, "[{type: Container, "+c.limit+"}]")), &limits)
			return limits, err
		}
		for form, added := range forms {
			expect(t, injected(t, limited, "shop", podOf(form+c.annotation, c.spec, "resources: {"+c.own+"}")), added+"resources", c.want)
		}
	}
}

func TestAddedContainerHasTheUserOfTheApplication(t *testing.T) {
	published := config
	published.Image = "ghcr.io/holdfast-io/holdfast:1"
	for form, added := range forms {
		user, group := added+"securityContext runAsUser", added+"securityContext runAsGroup"
		expect(t, injected(t, published, "shop", podWith(form)), user, "null")
		expect(t, injected(t, config, "shop", podWith(form)), user, "65532")
		expect(t, injected(t, config, "shop", podOf(form, "securityContext: {runAsUser: 0}, ", "")), user, "65532")
		expect(t, injected(t, config, "shop", podOf(form, "securityContext: {fsGroup: 9}, ", "securityContext: {runAsUser: 7, runAsGroup: 8}")), user, "7", group, "8")
	}
}

func TestSidecarServesThroughThePauseOfItsApplication(t *testing.T) {
	draining := config
	draining.DrainSeconds = 5
	for _, c := range []struct{ spec, hook, drain, sleep string }{
		{"", "", "5s", "7"},
		{"", "lifecycle: {preStop: {sleep: {seconds: 8}}}", "10s", "8"},
		{"terminationGracePeriodSeconds: 60, ", "lifecycle: {preStop: {exec: {command: [a]}}}", "58s", "null"},
		{"terminationGracePeriodSeconds: 4, ", "lifecycle: {postStart: {exec: {command: [a]}}}", "1s", "3"},
		{"terminationGracePeriodSeconds: 0, ", "", "", "null"},
	} {
		for application, form := range []string{cloudstate, kar + "kar.ibm.com/actors: A"} {
			pod := injected(t, draining, "shop", podOf(form, c.spec, c.hook))
			expect(t, pod, fmt.Sprint("spec containers ", application, " lifecycle preStop sleep seconds"), c.sleep)
			if got := string(encode(pod)); strings.Contains(got, "--drain="+c.drain) != (c.drain != "") {
				t.Errorf("%+v: got %s", c, got)
			}
		}
	}
}

func TestSidecarOutwaitsTheGracePeriodOfItsApplication(t *testing.T) {
	const actors = kar + "kar.ibm.com/actors: A"
	for _, c := range []struct{ form, spec, want string }{
		{actors, "", "-stop_timeout=35s"},
		{actors, "terminationGracePeriodSeconds: 600, ", "-stop_timeout=605s"},
		{actors + `, kar.ibm.com/extraArgs: "-stop_timeout=1m"`, "", "-stop_timeout=1m"},
		{kar, "", ""},
	} {
		got := string(encode(injected(t, config, "shop", podOf(c.form, c.spec, ""))))
		_, got, _ = strings.Cut(got, `"args"`)
		got, _, _ = strings.Cut(got, "]")
		if !strings.Contains(got, c.want) || strings.Count(got, "-stop_timeout") != min(len(c.want), 1) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestApplicationGetsProbesOrAWarning(t *testing.T) {
	expect(t, injected(t, config, "shop", podOf(kar, "", "}, {name: b, ports: [{containerPort: 8080}]")),
		"spec containers * startupProbe httpGet", `[null, null, {path: /application/started, port: 3500}]`,
		"spec containers 2 livenessProbe httpGet path", "/application/alive")
	for container, want := range map[string]string{
		"}, {name: b":                                                                "declare the port 8080",
		"livenessProbe: {exec: {command: [a]}}":                                      "use httpGet",
		"startupProbe: {tcpSocket: {port: 9}}":                                       "use httpGet",
		"livenessProbe: {httpGet: {port: 9, host: a}}":                               "use httpGet",
		"livenessProbe: {httpGet: {port: 9, httpHeaders: [{name: host, value: a}]}}": "use httpGet",
	} {
		a := review(t, config, "shop", "Pod", parse(t, podOf(kar, "", container)), nil)
		if !strings.Contains(fmt.Sprint(a.Warnings), want) || strings.Contains(string(a.Patch), "app_probes") {
			t.Errorf("%s: got %q and %s, want a warning and no probes", container, a.Warnings, a.Patch)
		}
	}
}

func TestOwnProbesGoThroughTheSidecar(t *testing.T) {
	const own = `ports: [{name: web, containerPort: 9443}], startupProbe: {tcpSocket: {port: 8080}, failureThreshold: 9},
		livenessProbe: {periodSeconds: 7, httpGet: {port: web, scheme: HTTPS, path: "up?a=1", httpHeaders: [{name: A, value: b}]}}`
	expect(t, injected(t, config, "shop", podOf(kar, "", own)),
		"spec containers 1 startupProbe", `{failureThreshold: 9, httpGet: {port: 3500, path: "/application/started?then=listens"}}`,
		"spec containers 1 livenessProbe", `{periodSeconds: 7, httpGet: {port: 3500, httpHeaders: [{name: A, value: b}],
			path: "/application/alive?then=https%3A%2F%2F%3A9443%2Fup%3Fa%3D1"}}`)
}

func TestCopiedPodJoinsTheApplicationOfItsNewNamespace(t *testing.T) {
	for form, want := range map[string]string{kar: "app=staging.hello", cloudstate: "app=staging.cart", kar + "holdfast.io/namespace: shop": "app=shop.hello"} {
		for _, spec := range []string{"", "restartPolicy: Never, "} {
			first := encode(injected(t, config, "shop", podOf(form, spec, "")))
			if got := string(encode(injected(t, config, "staging", string(first)))); !strings.Contains(got, want) {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	}
}

func TestRevisionsOfKnativeShareTheirState(t *testing.T) {
	for app, want := range map[string]string{"cart-00002": "--app=shop.cart", "own": "--app=shop.own"} {
		pod := strings.Replace(podWith(cloudstate), "cloudstate.io/stateful-service", "app: "+app+", serving.knative.dev/revision: cart-00002, serving.knative.dev/service", 1)
		expect(t, injected(t, config, "shop", pod), "spec containers 1 args 2", want)
	}
}

func TestSidecarOfKARGetsTheSecretThatItsFlagsName(t *testing.T) {
	const in = "/var/run/secrets/holdfast.io/proxy/"
	expect(t, injected(t, config, "shop", podWith(kar+`kar.ibm.com/extraArgs: "-tls-cert=`+in+`tls.crt,-tls-key=`+in+`tls.key,-tokens=`+in+`tokens"`)),
		"spec containers 0 volumeMounts 1 name", "holdfast-proxy", "spec volumes 1 secret defaultMode", "288", "spec containers 1 livenessProbe httpGet scheme", "HTTPS")
}

func TestRevisionOfKnativeLearnsHowToKeepItsState(t *testing.T) {
	var log strings.Builder
	logging := config
	logging.Log = slog.New(slog.NewTextHandler(&log, nil))
	pod := strings.Replace(podWith(cloudstate), "cloudstate.io/stateful-service", "app: cart-2, serving.knative.dev/revision: cart-2, serving.knative.dev/service", 1)
	const label = "cloudstate.io/stateful-service: cart-2"
	if a := review(t, logging, "shop", "Pod", parse(t, pod), nil); !strings.Contains(fmt.Sprint(a.Warnings), label) || !strings.Contains(log.String(), label) {
		t.Errorf("got %q and the log %q, want %s in both", a.Warnings, &log, label)
	}
	for label, want := range map[string]string{label: "--app=shop.cart-2", "app.kubernetes.io/name: own": "--app=shop.own"} {
		expect(t, injected(t, config, "shop", strings.Replace(pod, "app: cart-2", label, 1)), "spec containers 1 args 2", want)
	}
}

func TestFirstContainerIsTheFunctionIfItHasAPort(t *testing.T) {
	for first, want := range map[string]string{"ports: [{containerPort: 8080}]": "--listen=:8080", "": "--listen=:9100"} {
		expect(t, injected(t, config, "shop", podOf(cloudstate, "", first+"}, {name: b, ports: [{containerPort: 9100}]")), "spec containers 2 args 3", want)
	}
}

func TestInsecureOperatorOpensTheMetricsOfKAR(t *testing.T) {
	open := config
	open.Insecure = true
	for form, want := range map[string]bool{kar: true, inside: true, kar + `holdfast.io/insecure: "false"`: false} {
		if got := string(encode(injected(t, open, "shop", podWith(form)))); strings.Contains(got, "-open_metrics") != want {
			t.Errorf("got %s, want open metrics: %t", got, want)
		}
	}
}
