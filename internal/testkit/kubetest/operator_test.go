//go:build integration

package kubetest_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/kubetest"
)

// operated has the values of a release with the operator, whose pod never runs.
const operated = secure + ",operator.enabled=true,operator.tokenSecret=t,operator.caSecret=a,workers.tokenSecret=t,pools.Mail.idle=1d5m,operator.sidecarResources.limits.cpu=1"

// The parts run in order, on one release.
func (s suite) testOperator(t *testing.T) {
	s.helm(t, "lint", "--strict", s.chart, "--set", operated)
	checkTexts(t, s.install(t, "system", s.chart, "--set", operated),
		[]string{"--server=https://shop.system.svc:7070", `HOLDFAST_DRAIN_SECONDS, value: "5"`, `--sidecar-resources={\"limits`,
			`holdfast.io/idle: "1d5m"`, `holdfast.io/demand: "pool/Mail"`}, []string{"--insecure", "--drain-seconds"})
	s.pods(t, "system", 4)
	t.Run("it has only the rights that it needs", s.testRights)
	t.Run("only annotated pods need it", s.testDown)
	t.Run("an upgrade keeps what it has written", s.testWritten)
	t.Run("it is asked about annotated owners of pods", s.testOwners)
	t.Run("a second one is refused", func(t *testing.T) {
		s.refused(t, "already has the operator shop-operator", "install", "other", s.chart, "--set", operated)
	})
	t.Run("resources outlive it", s.testUninstall)
}

// rights has the allowed verbs for objects, each as group, resource, subresource, namespace and name.
var rights = map[[5]string]string{
	{"", "secrets", "", "system", "shop-operator"}:                                             "get list watch patch",
	{"coordination.k8s.io", "leases", "", "system", "shop-operator"}:                           "get patch",
	{"coordination.k8s.io", "leases", "", "system", "other"}:                                   "",
	{"", "secrets", "", "system", "tokens"}:                                                    "",
	{"", "secrets", "", "system", ""}:                                                          "",
	{"", "secrets", "", "users", "shop-operator"}:                                              "",
	{"", "secrets", "", "users", "holdfast-client"}:                                            "",
	{"admissionregistration.k8s.io", "mutatingwebhookconfigurations", "", "", "shop-operator"}: "get list watch patch",
	{"admissionregistration.k8s.io", "mutatingwebhookconfigurations", "", "", "other"}:         "",
	{"cloudstate.io", "statefulservices", "", "", ""}:                                          "get list watch",
	{"cloudstate.io", "statefulservices", "status", "users", "cart"}:                           "patch",
	{"apps", "deployments", "", "", ""}:                                                        "get list watch create update delete",
	{"apps", "deployments", "scale", "users", "cart"}:                                          "patch",
	{"", "services", "", "", ""}:                                                               "get list watch create update delete",
	{"networking.k8s.io", "networkpolicies", "", "", ""}:                                       "get list watch create update delete",
	{"apps", "statefulsets", "", "system", "shop"}:                                             "",
	{"", "persistentvolumeclaims", "", "system", ""}:                                           "",
	{"", "pods", "", "users", ""}:                                                              "",
	{"", "pods", "exec", "system", "shop-0"}:                                                   "",
	{"", "serviceaccounts", "token", "system", ""}:                                             "",
	{"", "limitranges", "", "users", ""}:                                                       "list",
	{"", "configmaps", "", "users", ""}:                                                        "",
	{"", "namespaces", "", "", ""}:                                                             "",
	{"apiextensions.k8s.io", "customresourcedefinitions", "", "", ""}:                          "",
	{"rbac.authorization.k8s.io", "clusterrolebindings", "", "", ""}:                           "",
}

func (s suite) testRights(t *testing.T) {
	for o, want := range rights {
		allowed := slices.DeleteFunc(strings.Fields("get list watch create update patch delete deletecollection"), func(verb string) bool {
			answer, err := s.Do(http.MethodPost, "/apis/authorization.k8s.io/v1/subjectaccessreviews", "", fmt.Sprintf(
				`{"spec":{"user":"system:serviceaccount:system:shop-operator","groups":["system:serviceaccounts","system:authenticated"],`+
					`"resourceAttributes":{"verb":%q,"group":%q,"resource":%q,"subresource":%q,"namespace":%q,"name":%q}}}`, verb, o[0], o[1], o[2], o[3], o[4]))
			must(t, err)
			var review struct{ Status struct{ Allowed bool } }
			must(t, json.Unmarshal(answer, &review))
			return !review.Status.Allowed
		})
		if got := strings.Join(allowed, " "); got != want {
			t.Errorf("%q: got the verbs %q, want %q", o, got, want)
		}
	}
}

func (s suite) testDown(t *testing.T) {
	must(t, s.Apply(`
{apiVersion: v1, kind: Namespace, metadata: {name: users}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: actors, labels: {kar.ibm.com/enabled: "true"}}}`))
	for _, c := range []struct{ namespace, annotations, webhook string }{
		{"actors", `{"kar.ibm.com/app":"hello"}`, "kar"}, // first, because the API server learns of the webhook a little later
		{"users", `{"cloudstate.io/enabled":"true"}`, "cloudstate"},
		{"users", `{"cloudstate.io/enabled":"yes"}`, "cloudstate"},
		{"users", `{"cloudstate.io/enabled":"false"}`, ""},
		{"users", `{"kar.ibm.com/app":"hello"}`, ""},
		{"actors", `{"other":"a"}`, ""},
		{"actors", `{"kar.ibm.com/ap":"hello"}`, ""},
		{"actors", `null`, ""},
	} {
		var err error
		create := func() bool {
			_, err = s.Do(http.MethodPost, "/api/v1/namespaces/"+c.namespace+"/pods?dryRun=All", "",
				`{"metadata":{"name":"a","annotations":`+c.annotations+`},"spec":{"containers":[{"name":"a","image":"a"}]}}`)
			return err != nil
		}
		if c.webhook != "" {
			eventually(t, "the pod is refused: "+c.annotations, create)
		}
		if create() && (c.webhook == "" || !strings.Contains(err.Error(), `failed calling webhook "`+c.webhook+`.holdfast.io"`)) {
			t.Errorf("%v: %v", c, err)
		}
	}
}

func (s suite) testWritten(t *testing.T) {
	written := []struct{ path, patch, want string }{
		{"/api/v1/namespaces/system/secrets/shop-operator", `{"data":{"tls.crt":"AAAA"}}`, `"tls.crt":"AAAA"`},
		{
			"/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations/shop-operator",
			`{"webhooks":[{"name":"kar.holdfast.io","clientConfig":{"caBundle":"AAAA"}}]}`, `"url":"https://127.0.0.1:1/inject","caBundle":"AAAA"`,
		},
		{"/apis/apps/v1/namespaces/system/deployments/shop-mail/scale", `{"spec":{"replicas":0}}`, `"spec":{},`},
	}
	for _, w := range written {
		_, err := s.Do(http.MethodPatch, w.path, "application/strategic-merge-patch+json", w.patch)
		must(t, err)
	}
	checkTexts(t, s.install(t, "system", s.chart, "--set", operated+",image=shop:2,operator.url=https://127.0.0.1:1"),
		[]string{"--host=127.0.0.1", "kind: CustomResourceDefinition"}, nil)
	for _, w := range written {
		if got, err := s.Do(http.MethodGet, w.path, "", ""); err != nil || !strings.Contains(string(got), w.want) {
			t.Errorf("got %s and %v, want %s", got, err, w.want)
		}
	}
}

// The API server ignores these checks while the operator is down. The test then makes them fail, to see them.
func (s suite) testOwners(t *testing.T) {
	const template = `{"metadata":{"labels":{"a":"b"},"annotations":{%q:"a"}},"spec":{"restartPolicy":%q,"containers":[{"name":"a","image":"a"}]}}`
	paths := map[string]string{"deployments": "apps/v1", "cronjobs": "batch/v1", "statefulservices": "cloudstate.io/v1alpha1"}
	create := func(namespace, resource, own, ofPods string) error {
		spec := map[string]string{
			"deployments":      `{"selector":{"matchLabels":{"a":"b"}},"template":` + fmt.Sprintf(template, ofPods, "Always") + `}`,
			"cronjobs":         `{"schedule":"@daily","jobTemplate":{"spec":{"template":` + fmt.Sprintf(template, ofPods, "Never") + `}}}`,
			"statefulservices": `{"containers":[{"image":"a"}]},"apiVersion":"cloudstate.io/v1alpha1","kind":"StatefulService"`,
		}[resource]
		_, err := s.Do(http.MethodPost, "/apis/"+paths[resource]+"/namespaces/"+namespace+"/"+resource+"?dryRun=All", "",
			fmt.Sprintf(`{"metadata":{"name":"a","annotations":{%q:"a"}},"spec":%s}`, own, spec))
		return err
	}
	must(t, create("actors", "deployments", "holdfast.io/idle", "kar.ibm.com/app"))
	_, err := s.Do(http.MethodPatch, "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations/shop-operator", "application/strategic-merge-patch+json",
		`{"webhooks":[{"name":"kar-check.holdfast.io","failurePolicy":"Fail"},{"name":"cloudstate-check.holdfast.io","failurePolicy":"Fail"}]}`)
	must(t, err)
	eventually(t, "the checks fail", func() bool { return create("actors", "deployments", "other", "kar.ibm.com/app") != nil })
	for c, asked := range map[[4]string]bool{
		{"actors", "deployments", "kar.ibm.com/app", "other"}:      true,
		{"actors", "cronjobs", "other", "kar.ibm.com/appPort"}:     true,
		{"users", "deployments", "other", "cloudstate.io/enabled"}: true,
		{"users", "statefulservices", "holdfast.io/idle", ""}:      true,
		{"users", "deployments", "other", "kar.ibm.com/app"}:       false,
		{"actors", "deployments", "other", "other"}:                false,
		{"actors", "statefulservices", "other", ""}:                false,
	} {
		if err := create(c[0], c[1], c[2], c[3]); asked != (err != nil) || asked && !strings.Contains(err.Error(), "failed calling webhook") {
			t.Errorf("%q: got %v, want a call: %v", c, err, asked)
		}
	}
	// The checks would also inject, so they must not see the pods of KAR in a namespace without the label.
	for annotations, asked := range map[string]bool{`{"cloudstate.io/enable":"true"}`: true, `{"kar.ibm.com/app":"a","holdfast.io/namespace":""}`: false, `null`: false} {
		_, err := s.Do(http.MethodPost, "/api/v1/namespaces/users/pods?dryRun=All", "",
			`{"metadata":{"name":"a","annotations":`+annotations+`},"spec":{"containers":[{"name":"a","image":"a"}]}}`)
		if asked != (err != nil) {
			t.Errorf("a pod with %s: got %v, want a call: %v", annotations, err, asked)
		}
	}
}

func (s suite) testUninstall(t *testing.T) {
	const service = "{apiVersion: cloudstate.io/v1alpha1, kind: StatefulService, metadata: {name: %s}, spec: {containers: [%s], datastore: {name: a}}}"
	must(t, s.Apply(fmt.Sprintf(service, "cart", "{image: cart, ports: [{containerPort: 8080}]}")+
		"\n---\n{apiVersion: cloudstate.io/v1alpha1, kind: StatefulStore, metadata: {name: a}, spec: {inMemory: true}}"))
	for want, manifest := range map[string]string{"must suit a Service": fmt.Sprintf(service, "a.b", "{image: a}"), "image: Required": fmt.Sprintf(service, "b", "{name: a}")} {
		if err := s.Apply(manifest); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", manifest, err, want)
		}
	}
	s.helm(t, "uninstall", "shop", "--namespace", "system")
	if err := s.Get("/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations/shop-operator", nil); !kubetest.IsNotFound(err) {
		t.Errorf("the webhook: got %v, want 404", err)
	}
	// Another release finds the definitions. It has none of the operator's defaults, as after an old chart.
	checkTexts(t, s.install(t, "again", s.chart, "--set", "insecure=true,operator.enabled=true,operator.image=null,operator.url=null,operator.resources=null"),
		[]string{"--server=http://shop.again.svc:7070", "--image=ghcr.io/holdfast-io/holdfast:"}, []string{"CustomResourceDefinition"})
	s.pods(t, "again", 3)
	var definition struct {
		Metadata struct{ DeletionTimestamp string }
	}
	must(t, s.Get("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/statefulservices.cloudstate.io", &definition))
	var scale struct{ Spec struct{ Replicas int } }
	must(t, s.Get("/apis/cloudstate.io/v1alpha1/namespaces/default/statefulservices/cart/scale", &scale))
	if definition.Metadata.DeletionTimestamp != "" || scale.Spec.Replicas != 1 {
		t.Errorf("got %+v and %+v, want a definition that stays, and one replica", definition, scale)
	}
	must(t, s.Get("/api/v1/namespaces/system/persistentvolumeclaims/data-shop-0", nil))
}
