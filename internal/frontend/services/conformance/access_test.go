//go:build integration

package conformance

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestServiceTakesOnlySignedRequests(t *testing.T) {
	_, key, err := ed25519.GenerateKey(nil)
	check(t, err)
	encoded, err := x509.MarshalPKCS8PrivateKey(key)
	check(t, err)
	file := filepath.Join(t.TempDir(), "key.pem")
	check(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encoded}), 0o600))
	s := newStage(t, typeScript, python)
	signed := s.single(t, "--services-key", file)
	s.addServer(t, "--data", t.TempDir())
	unsigned := s.user(t, 1)
	identity := regexp.MustCompile(`publickeyv1_\w+`)
	livetest.Eventually(t, "the log names the key", func() bool { return identity.MatchString(signed.server.log.String()) })
	for _, language := range []string{typeScript, python} {
		service := s.addService(t, language, "IDENTITY="+identity.FindString(signed.server.log.String()))
		signed.register(service.address)
		signed.call("Object/$/run", `[["port"]]`, `[`+service.port()+`]`)
		if got := unsigned.admin("POST", "deployments", `{"uri":"http://`+service.address+`"}`); got.status < 400 || !strings.Contains(got.body, "401") {
			t.Errorf("%s, unsigned: got %d %s, want the service's refusal", language, got.status, got.body)
		}
	}
}

func TestEachPathRefusesStranger(t *testing.T) {
	file := filepath.Join(t.TempDir(), "tokens")
	token := func(arguments ...string) string {
		return "Bearer " + command(t, nil, append([]string{"token", "add", "--tokens", file}, arguments...)...)
	}
	operate := token("operator", "--role", "operate")
	s := newStage(t)
	stranger := s.single(t, "--tokens", file)
	operator := stranger.with("Authorization", operate)
	caller := stranger.with("Authorization", token("caller", "--role", "call"))
	limited := stranger.with("Authorization", token("limited", "--role", "call", "--kind", "Bad"))
	operator.register(s.serve(t, http.HandlerFunc(handWritten)))
	id := caller.send("Good/run", "0")
	caller.is(caller.attach(id), "1")
	limited.send("Bad/empty", "0")
	refused := func(address string, lacking *user, requests ...string) {
		for _, request := range requests {
			method, path, _ := strings.Cut(request, " ")
			got := [2]int{stranger.request(method, address, path, "").status, lacking.request(method, address, path, "").status}
			if got != [2]int{401, 403} {
				t.Errorf("%s: got %v, want 401 without a token and 403 without the right", request, got)
			}
		}
	}
	refused(stranger.server.clients, limited, "POST Good/run", "GET Good/run", "POST Good/run/send", "POST restate/call/Good/run",
		"POST restate/send/Good/run", "GET restate/invocation/"+id+"/attach", "GET restate/output/"+id, "POST restate/lookup",
		"GET restate/invocation/Good/run/key/output", "GET restate/workflow/Flow/key/attach", "POST restate/awakeables/sign_1/resolve")
	refused(stranger.server.address, caller, "POST deployments", "GET deployments", "DELETE deployments/dp_1", "GET services",
		"PATCH invocations/"+id+"/cancel", "PATCH invocations/"+id+"/kill", "PATCH invocations/"+id+"/pause", "PATCH invocations/"+id+"/resume")
	for _, path := range []string{"$", "$/signals/batch", "$/signals/signal"} {
		if got := operator.admin("POST", "v1/workflows/invocation/"+path, "{}"); got.status/100 != 4 {
			t.Errorf("%s on the main port: got %d %s, want a refusal", path, got.status, got.body)
		}
	}
}
