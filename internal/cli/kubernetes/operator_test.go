package kubernetes

// TestOperatorOnKubernetes installs the chart on a real API server, and runs operators in this process with the token of the
// chart's service account. There is no kubelet, so the test marks pods as ready.

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

const (
	ownSecret       = "/api/v1/namespaces/default/secrets/holdfast-operator"
	ownRegistration = registrationsPath + "/holdfast-operator"

	resources   = "/apis/cloudstate.io/v1alpha1/namespaces/shop/statefulservices/"
	deployments = "/apis/apps/v1/namespaces/shop/deployments/"
	services    = "/api/v1/namespaces/shop/services/"
	pods        = "/api/v1/namespaces/shop/pods"
)

func TestOperatorWithoutAnAPIServerIsAliveAndSaysWhyItIsNotReady(t *testing.T) {
	config, listener := newMemoryServer().pod(t, func() error { return errors.New("unreachable") }).Config, livetest.Listen(t)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- Run(ctx, config, listener) }()
	probe := func(path string) func() string {
		return func() string { return fetch(listener.Addr().String(), path, &tls.Config{InsecureSkipVerify: true}) } // as a kubelet does
	}
	await(t, probe("/readyz"), "503", "read the webhook's Secret", "unreachable")
	await(t, probe("/healthz"), "200 OK")
	await(t, probe("/metrics"), "holdfast_operator_leader 0", `holdfast_operator_failures_total{task="lease"}`)
	stop()
	must(t, <-ended)
}

// await waits until a text has all the wanted parts, and none of those that begin with !.
func await(t *testing.T, read func() string, parts ...string) {
	t.Helper()
	var text string
	if !livetest.Wait(func() bool {
		text = read()
		for _, part := range parts {
			if part, absent := strings.CutPrefix(part, "!"); strings.Contains(text, part) == absent {
				time.Sleep(30 * time.Millisecond) // the API server needs the processors
				return false
			}
		}
		return true
	}) {
		t.Fatalf("got %s, want %q", text, parts)
	}
}

// fetch returns the status and the body of an answer, or an error's text.
func fetch(address, path string, config *tls.Config) string {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: config}}
	response, err := client.Get("https://" + address + path)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return response.Status + string(body)
}
