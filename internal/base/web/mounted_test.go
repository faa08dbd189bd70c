package web_test

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/internal/testkit/reusetest"
)

type userKey struct{}

func TestDetachedRequestSurvivesTheReuseOfItsMemory(t *testing.T) {
	var reused, stable reusetest.Memory
	var original, want http.Request
	reused.Fill(&original, "TLS", "Response")
	stable.Fill(&want, "TLS", "Response", "User", "Trailer", "MultipartForm")

	var got *http.Request
	var user any
	web.Detached(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		got = r
		user = r.Context().Value(userKey{})
	})).ServeHTTP(httptest.NewRecorder(), original.WithContext(context.WithValue(t.Context(), userKey{}, "ada")))
	reused.Overwrite()

	if !reflect.DeepEqual(got, want.WithContext(got.Context())) {
		t.Errorf("got  %+v\nwant %+v", got, &want)
	}
	if later := got.Context().Value(userKey{}); user != "ada" || later != nil {
		t.Errorf("the context has %v during the request and %v after it, want ada and nil", user, later)
	}
}

// connContext tells its address as the context of fasthttp does.
type connContext struct {
	context.Context
	address net.Addr
}

func (c connContext) LocalAddr() net.Addr { return c.address }

func TestLocalAddrLooksThroughDerivedContexts(t *testing.T) {
	address := &net.TCPAddr{IP: net.IPv6loopback, Port: 80}
	conn := connContext{t.Context(), address}
	cancellable, cancel := context.WithCancel(conn)
	defer cancel()
	timed, stop := context.WithTimeout(context.WithValue(cancellable, userKey{}, "ada"), time.Hour)
	defer stop()

	for ctx, want := range map[context.Context]net.Addr{
		context.WithValue(t.Context(), http.LocalAddrContextKey, address): address,

		conn:        address,
		timed:       address,
		t.Context(): nil,

		connContext{t.Context(), new(net.TCPAddr)}: nil,
	} {
		if got := web.LocalAddr(ctx, struct{ http.ResponseWriter }{}); got != want {
			t.Errorf("%T: got %v, want %v", ctx, got, want)
		}
	}
}

// fastContext also has a method by which the context of fasthttp is recognised.
type fastContext struct{ connContext }

func (fastContext) ConnRequestNum() uint64 { return 1 }

// textAddr is the address of a listener with its own type.
type textAddr string

func (textAddr) Network() string  { return "memory" }
func (a textAddr) String() string { return string(a) }

func TestLocalAddrIgnoresOnlyAddressesAtWhichNoRequestHasArrived(t *testing.T) {
	public := &net.TCPAddr{IP: net.ParseIP("192.0.2.1"), Port: 22}
	fast := fastContext{connContext{t.Context(), public}}
	standard := func(address net.Addr) context.Context {
		return context.WithValue(t.Context(), http.LocalAddrContextKey, address)
	}

	for name, c := range map[string]struct {
		ctx     context.Context
		isKnown bool
	}{
		"a session of another protocol": {connContext{t.Context(), public}, false},
		"fasthttp":                      {fast, true},
		"a session within fasthttp":     {connContext{fast, nil}, true},
		"a placeholder":                 {standard(textAddr("0.0.0.0:0")), false},
		"all interfaces":                {standard(textAddr("0.0.0.0:80")), true},
		"a machine without a port":      {standard(textAddr("192.0.2.1:0")), true},
		"an empty address of TCP":       {standard(&net.TCPAddr{IP: net.IPv4zero}), true},
	} {
		if got := web.LocalAddr(c.ctx, httptest.NewRecorder()); (got != nil) != c.isKnown {
			t.Errorf("%s: got %v, want an address: %t", name, got, c.isKnown)
		}
	}
}

func TestOnlyARequestStraightFromTheStandardServerIsNotCopied(t *testing.T) {
	for name, wrap := range map[string]func(http.Handler) http.Handler{
		"straight": func(h http.Handler) http.Handler { return h },
		"wrapped":  func(h http.Handler) http.Handler { return http.TimeoutHandler(h, time.Hour, "") },
	} {
		isCopied := make(chan bool, 1)
		server := httptest.NewServer(wrap(http.HandlerFunc(func(w http.ResponseWriter, original *http.Request) {
			web.Detached(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { isCopied <- r != original })).ServeHTTP(w, original)
		})))
		defer server.Close()

		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL, nil)
		if err != nil {
			t.Fatal(err)
		}
		response, err := server.Client().Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()

		if got, want := <-isCopied, name == "wrapped"; got != want {
			t.Errorf("%s: got a copy: %t, want %t", name, got, want)
		}
	}
}
