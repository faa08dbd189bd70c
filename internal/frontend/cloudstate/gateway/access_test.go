package gateway

import (
	"context"
	"log/slog"
	"net"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
)

func TestTokensAreLimitedByMethodInEachProtocol(t *testing.T) {
	t.Parallel()
	site, quiet := accesstest.NewSite(t), slog.New(slog.DiscardHandler)
	guard, token := access.New(site.Config, quiet), site.Token("ada", access.Call, "shop.Shop/One", "shop.Shop/Many")
	defer guard.Flush()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	listener, err = guard.Secure(listener)
	must(t, err)
	g := New(Config{Backend: new(rig), Listener: listener, Guard: guard, Logger: quiet})
	g.SetSpec(shopSpec(t, "Shop"))
	go g.Serve()
	defer g.Shutdown(t.Context())
	for _, c := range []struct {
		method, path, token string
		want                int
	}{
		{"GET", "/healthz", "", 200}, {"GET", "/metrics", "", 401}, {"POST", "/shop.Shop/One", "", 401},
		{"POST", "/shop.Shop/One", token, 200}, {"GET", "/items/a", token, 403}, {"GET", "/openapi.json", token, 403},
	} {
		r, w := httptest.NewRequest(c.method, "https://localhost"+c.path, strings.NewReader("{}")), httptest.NewRecorder()
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("Authorization", "Bearer "+c.token)
		if g.server.Handler.ServeHTTP(w, r); w.Code != c.want {
			t.Errorf("%+v: got %d %s", c, w.Code, w.Body)
		}
	}

	client, err := grpc.NewClient(listener.Addr().String(), grpc.WithTransportCredentials(credentials.NewTLS(site.ClientTLS())), grpc.WithNoProxy())
	must(t, err)
	defer client.Close()
	ada, echoed := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+token, "holdfast-caller", "root"), metadata.MD{}
	call := func(ctx context.Context, method string) error {
		return client.Invoke(ctx, "/shop.Shop/"+method, text("a"), text(""), grpc.Header(&echoed))
	}
	wantCode(t, call(t.Context(), "One"), codes.Unauthenticated)
	wantCode(t, call(ada, "Routed"), codes.PermissionDenied)
	if must(t, call(ada, "One")); strings.Join(echoed["holdfast-caller"], "") != "ada" {
		t.Errorf("got %v, want the caller ada", echoed)
	}
	stream, err := client.NewStream(ada, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/shop.Shop/Many")
	must(t, err)
	must(t, stream.SendMsg(text("a")))
	must(t, stream.RecvMsg(text("")))
	if site.Revoke("ada"); stream.RecvMsg(text("")) == nil {
		t.Error("the stream continues without its token")
	}
}

func TestDiscoveryDuringACallDoesNotWidenALimit(t *testing.T) {
	site := accesstest.NewSite(t)
	quiet := slog.New(slog.DiscardHandler)
	guard := access.New(site.Config, quiet)
	defer guard.Flush()
	token := site.Token("ada", access.Call, "shop.Shop/Routed")
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer listener.Close()
	for discovered, want := range map[string]int{"Shop": 200, "Vault": 503} {
		var g *Gateway
		g = New(Config{Backend: new(rig), Listener: listener, Guard: guard, Logger: quiet, Wake: func(context.Context) error {
			g.SetSpec(shopSpec(t, discovered))
			return nil
		}})
		g.SetSpec(shopSpec(t, "Shop"))
		r := httptest.NewRequest("GET", "https://localhost/items/a", nil)
		r.Header.Set("Authorization", "Bearer "+token)
		w := httptest.NewRecorder()
		if g.server.Handler.ServeHTTP(w, r); w.Code != want {
			t.Errorf("the path now belongs to %s: got %d %s, want %d", discovered, w.Code, w.Body, want)
		}
	}
}

func TestAuditLogHasOneSpellingOfAMethod(t *testing.T) {
	site := accesstest.NewSite(t)
	guard := access.New(site.Config, slog.New(slog.DiscardHandler))
	defer guard.Flush()
	g := &Gateway{config: Config{Guard: guard}}
	r := httptest.NewRequest("POST", "/shop.Shop%2FOne", nil)
	r.Header.Set("Content-Type", typeGRPC)
	g.guarded().ServeHTTP(httptest.NewRecorder(), r)
	if got, want := site.Audit(), `"path":"/shop.Shop/One"`; !strings.Contains(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}
