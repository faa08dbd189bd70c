//go:build integration

package main

import (
	"bufio"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

func TestNoticeReachesTheBrowserAndTheServerOfItsCustomer(t *testing.T) {
	secret, signed := []byte("the secret of Ada's own server"), new(livetest.Buffer)
	receiver := livetest.NewUnstartedServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mac := hmac.New(sha256.New, secret)
		fmt.Fprintf(mac, "%s.%s.%s", r.Header.Get("Webhook-Id"), r.Header.Get("Webhook-Timestamp"), body)
		if r.Header.Get("Webhook-Signature") == "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)) {
			signed.Write(body)
		}
	}))
	receiver.Start()
	defer receiver.Close()
	s, err := server.New(server.Config{App: service, DataDir: t.TempDir(), Listen: "127.0.0.1:0", SiteListen: "127.0.0.1:0", Site: routes,
		AllowedEndpoints: []string{receiver.URL + "/"}, Logger: slog.New(slog.NewTextHandler(t.Output(), nil))})
	if err != nil {
		t.Fatal(err)
	}
	livetest.Serve(t, s)
	asAda := func(path string, want int) io.Reader {
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+s.SiteAddr()+"/v1/feeds/inbox/"+path, nil)
		r.Header.Set("X-Customer", "ada")
		response, err := http.DefaultClient.Do(r)
		if err != nil || response.StatusCode != want {
			t.Fatalf("%s: got %v, %v; want status %d", path, response, err, want)
		}
		t.Cleanup(func() { response.Body.Close() })
		return response.Body
	}
	c := s.Client().With(t.Context())
	if err := SetWebhook(c, "ada", receiver.URL+"/", "whsec_"+base64.StdEncoding.EncodeToString(secret)); err != nil {
		t.Fatal(err)
	}
	asAda("bob?watch", http.StatusForbidden)
	events := bufio.NewScanner(asAda("ada?watch", http.StatusOK))
	if _, err := Subscribe.Call(c, "ada", Terms{"acme", "ada@example.com", "visa", 900}); err != nil {
		t.Fatal(err)
	}
	const paid = `"customer":"ada","status":"paid"`
	livetest.Eventually(t, "a signed notice", func() bool { return strings.Contains(signed.String(), paid) })
	for !strings.Contains(events.Text(), paid) {
		if !events.Scan() {
			t.Fatalf("the stream has ended without the notice: %v", events.Err())
		}
	}
}
