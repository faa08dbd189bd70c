//go:build integration

package kubetest_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// group runs the commands of the replicas' pods as processes. It stands for the kubelet and for DNS: it replaces
// only paths, variables, and addresses that the pods would have.
type group struct {
	suite
	t         *testing.T
	directory string
	token     string   // of an operator
	peers     []string // the address of each pod, and the one on loopback for it
	urls      [3]string
	kills     [3]func()
	client    *http.Client
}

// Three replicas with TLS and tokens count, lose one volume, replace its replica, and then lose another replica.
func (s suite) testReplicas(t *testing.T) {
	const values = secure + ",replicas=3,trustFirstKeys=true"
	checkTexts(t, s.install(t, "three", s.chart, "--set", values), []string{"PodDisruptionBudget", "requiredDuring"}, nil)
	g, pods := newGroup(t, s), s.pods(t, "three", 3) // all exist, although none is ready
	for _, p := range pods {
		var service struct {
			Spec struct {
				ClusterIP                string
				PublishNotReadyAddresses bool
			}
		}
		must(t, s.Get("/api/v1/namespaces/three/services/"+p.Spec.Subdomain, &service))
		if service.Spec.ClusterIP != "None" || !service.Spec.PublishNotReadyAddresses {
			t.Fatalf("%s has no name in DNS before it is ready: %+v", p.Metadata.Name, service)
		}
	}
	g.startAll(pods)
	for i := range pods {
		g.count(i, i+1)
	}
	if code, body := g.send(0, http.MethodGet, "/v1/replicas", "", ""); code != http.StatusUnauthorized {
		t.Errorf("without a token: got %d %s, want 401", code, body)
	}

	g.kills[2]()
	must(t, os.RemoveAll(filepath.Join(g.directory, "shop-2")))
	g.await(0, http.MethodPost, "/v1/replicas/3/remove", "")
	s.install(t, "three", s.chart, "--set", values+",replicaIDs={1,2,4}")
	eventually(t, "the last pod is replaced", func() bool {
		pods = s.pods(t, "three", 3)
		return strings.Contains(fmt.Sprint(pods[2].Spec.Containers[0].Args), "4=shop-2")
	})
	g.start(2, pods[2])
	g.await(0, http.MethodPost, "/v1/replicas/4/add?address="+g.peers[5], "")
	eventually(t, "the new replica votes", func() bool { return strings.Count(g.await(2, http.MethodGet, "/v1/replicas", ""), `"voter"`) == 3 })
	g.kills[0]()
	g.count(2, 4)
	g.start(0, pods[2].named("shop-0")) // the rollout gives it the new list
	g.count(0, 5)
	s.refused(t, "replicas cannot change from 3 to 5", "upgrade", "shop", s.chart, "--namespace", "three", "--set", values+",replicas=5")
}

func (p pod) named(name string) pod {
	p.Metadata.Name = name
	return p
}

// newGroup writes the files of the Secrets.
func newGroup(t *testing.T, s suite) *group {
	site := accesstest.NewSite(t)
	g := &group{suite: s, t: t, directory: t.TempDir(), token: site.Token("ada", access.Operate)}
	g.client = &http.Client{Transport: &http.Transport{TLSClientConfig: site.ClientTLS()}, Timeout: time.Minute}
	for name, file := range map[string]string{"tls/tls.crt": site.TLSCert, "tls/tls.key": site.TLSKey, "tokens/tokens": site.Tokens} {
		name = filepath.Join(g.directory, name)
		must(t, errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.Chmod(file, 0o440), os.Symlink(file, name)))
	}
	return g
}

// startAll gives each pod an address for its peers, and starts it.
func (g *group) startAll(pods []pod) {
	for _, p := range pods {
		g.peers = append(g.peers, p.Spec.Hostname+"."+p.Spec.Subdomain+":7071", livetest.FreeAddress(g.t))
	}
	for i, p := range pods {
		g.start(i, p)
	}
}

func (g *group) start(i int, p pod) {
	listen := livetest.FreeAddress(g.t)
	places := strings.NewReplacer(append([]string{"=:7070", "=" + listen, "=/data/", "=" + filepath.Join(g.directory, p.Metadata.Name) + "/", "=/secrets/", "=" + g.directory + "/"}, g.peers...)...)
	var arguments []string
	for _, argument := range p.Spec.Containers[0].Args {
		for _, variable := range p.Spec.Containers[0].Env {
			if variable.ValueFrom.FieldRef.FieldPath == "metadata.name" {
				argument = strings.ReplaceAll(argument, "$("+variable.Name+")", p.Metadata.Name)
			}
		}
		if argument = places.Replace(argument); strings.Contains(argument, "shop-all") || strings.Contains(argument, "=:") {
			g.t.Fatalf("no pod has the address in %s", argument)
		}
		arguments = append(arguments, argument)
	}
	command, output := exec.Command(g.program, arguments...), &livetest.Buffer{}
	command.Env, command.Stderr = []string{}, output
	for _, variable := range p.Spec.Containers[0].Env {
		command.Env = append(command.Env, variable.Name+"="+variable.Value)
	}
	_, kill, err := livetest.Spawn(command)
	must(g.t, err)
	g.urls[i], g.kills[i] = "https://"+listen, kill
	g.t.Cleanup(func() {
		if kill(); g.t.Failed() {
			g.t.Logf("%q:\n%s", arguments, output)
		}
	})
}

// count adds one through a replica.
func (g *group) count(i, want int) {
	g.t.Helper()
	g.await(i, http.MethodGet, "/readyz", "")
	if got := g.await(i, http.MethodPost, "/v1/entities/counter/visits/add", fmt.Sprint("count-", want)); strings.TrimSpace(got) != fmt.Sprint(want) {
		g.t.Fatalf("through replica %d: got %s, want %d", i, got, want)
	}
}

// await repeats a request until it succeeds, and returns the answer.
func (g *group) await(i int, method, path, key string) (body string) {
	g.t.Helper()
	eventually(g.t, path+" succeeds", func() bool {
		var code int
		if code, body = g.send(i, method, path, g.token, key); code/100 == 4 {
			g.t.Fatalf("%s: %d %s", path, code, body)
		}
		return code/100 == 2
	})
	return body
}

// send returns the code 0 if there is no answer. A request with an idempotency key has the input 1.
func (g *group) send(i int, method, path, token, key string) (code int, body string) {
	if key != "" {
		body = "1"
	}
	request, err := http.NewRequestWithContext(g.t.Context(), method, g.urls[i]+path, strings.NewReader(body))
	must(g.t, err)
	request.Header.Set("Authorization", "Bearer "+token)
	if key != "" {
		request.Header.Set("Idempotency-Key", key)
	}
	response, err := g.client.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err.Error()
	}
	return response.StatusCode, string(answer)
}
