//go:build integration

package kubernetes

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

var forms = []string{`kar.ibm.com/app: a, kar.ibm.com/actors: A`, `kar.ibm.com/app: a, kar.ibm.com/sidecarContainer: "false"`, `cloudstate.io/enabled: "true"`}

// admit returns the pod that the API server would store, or its refusal.
func (s suite) admit(namespace, manifest string) string {
	stored, err := s.Do(http.MethodPost, "/api/v1/namespaces/"+namespace+"/pods?dryRun=All", "application/yaml", manifest)
	if err != nil {
		return err.Error()
	}
	return string(stored)
}

func podManifest(annotations, container string) string {
	return "metadata: {name: a, labels: {app: a}, annotations: {" + annotations + "}}\nspec: {containers: [{name: a, image: a, " + container + "}]}"
}

func (s suite) namespace(t *testing.T, name string) {
	must(t, s.Apply(`{apiVersion: v1, kind: Namespace, metadata: {name: `+name+`, labels: {kar.ibm.com/enabled: "true"}}}`))
}

// testPolicies expects that a rule refuses a small container, and accepts a pod that fits in each form of injection.
func (s suite) testPolicies(t *testing.T) {
	const burstable, quota = "requests: {cpu: 1, memory: 1Gi}, limits: {cpu: 2, memory: 2Gi}", `"hard":{"limits.cpu":"8","limits.memory":"8Gi"}`
	for name, c := range map[string]struct{ kind, spec, resources, class string }{
		"least": {"LimitRange", "limits: [{type: Container, min: {cpu: 100m, memory: 128Mi}, default: {cpu: 500m, memory: 256Mi}}]", "", "Guaranteed"},
		"large": {"LimitRange", "limits: [{type: Container, min: {cpu: 1, memory: 1Gi}, max: {cpu: 2, memory: 2Gi}}]", burstable, "Burstable"},
		"ratio": {"LimitRange", "limits: [{type: Container, maxLimitRequestRatio: {cpu: 3, memory: 2}}]", burstable, "Burstable"},
		"quota": {"ResourceQuota", quota, burstable, "Burstable"},
	} {
		s.namespace(t, name)
		must(t, s.Apply(fmt.Sprintf("{apiVersion: v1, kind: %s, metadata: {namespace: %s, name: rule}, spec: {%s}}", c.kind, name, c.spec)))
		if name == "quota" { // as its controller does
			s.patch(t, "/api/v1/namespaces/quota/resourcequotas/rule/status", `{"status":{`+quota+`,"used":{"limits.cpu":"0","limits.memory":"0"}}}`)
		}
		await(t, func() string { return s.admit(name, podManifest("", "resources: {requests: {cpu: 50m}}")) }, "403: ")
		for _, form := range forms {
			await(t, func() string { return s.admit(name, podManifest(form, "resources: {"+c.resources+"}")) }, `"image":"holdfast:1"`, `"qosClass":"`+c.class)
		}
		must(t, s.Apply(strings.Replace(manifest("fit", "holdfast.io/idle: 1h", "containers: [{image: cart, resources: {"+c.resources+"}}]"), "shop", name, 1)))
		s.await(t, "/api/v1/namespaces/"+name+"/pods?labelSelector=holdfast.io/alone=proxy", `"qosClass":"`+c.class, "--drain=5s")
		must(t, s.Delete(strings.Replace(resources, "shop", name, 1)+"fit"))
	}
}

func (s suite) testPods(t *testing.T) {
	s.namespace(t, "first")
	s.namespace(t, "second")
	expect := func(manifest string, parts ...string) {
		t.Helper()
		await(t, func() string { return s.admit("second", manifest) }, parts...)
	}
	for _, form := range forms {
		expect(podManifest(form, "securityContext: {runAsUser: 1000900000}"), `"runAsUser":1000900000,"runAsNonRoot":true`, `!"runAsUser":65532`)
	}
	expect(podManifest(forms[0], ""), "-open_metrics", "!-insecure")
	expect(podManifest(forms[2], ""), "--insecure")
	for _, form := range []string{forms[0], forms[2]} {
		expect(strings.Replace(s.admit("first", podManifest(form, "")), `"namespace":"first",`, "", 1), "app=second.a", "!app=first.a", `"sleep":{"seconds":7}`)
		expect(podManifest(form, "lifecycle: {preStop: {sleep: {seconds: 8}}}"), "--drain=10s")
	}
	expect(podManifest(forms[2], "}, {name: cart, image: cart, ports: [{containerPort: 8080}]"), "--listen=:8080", "--user-function=127.0.0.1:8081",
		`"image":"cart","ports":[{"containerPort":8081,"protocol":"TCP"}],"env":[{"name":"PORT","value":"8081"}`)
	expect(strings.Replace(podManifest(forms[2], ""), "app: a", "app: cart-2, serving.knative.dev/revision: cart-2, serving.knative.dev/service: cart", 1), `"--app=second.cart"`)
}
