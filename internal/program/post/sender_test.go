package post

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The tests open no socket, and ask no resolver: each address is only a text.
const (
	publicAddress = "11.0.0.1"
	accepted      = "HTTP/1.1 204 OK\r\n\r\n"
)

// network is a resolver, a dialer and a receiver in memory.
type network struct {
	*Sender
	addresses string // of each name
	down      string // a prefix of the addresses that never answer
	response  string
	dialled   []string
	requests  []*http.Request
}

func inNetwork(t *testing.T, test func(*testing.T, *network)) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{addresses: publicAddress, response: accepted, down: "none"}
		n.Sender = New(Config{Public: true, Loopback: true, Prefixes: Prefixes{"http://hooks.example/allowed/"}, Resolve: n.resolve, Dial: n.dial})
		test(t, n)
		time.Sleep(poolIdleTimeout + time.Second) // the bubble fails if a connection stays
	})
}

func (n *network) resolve(context.Context, string, string) (list []netip.Addr, _ error) {
	for text := range strings.FieldsSeq(n.addresses) {
		list = append(list, netip.MustParseAddr(text))
	}
	return list, nil
}

func (n *network) dial(ctx context.Context, _, address string) (net.Conn, error) {
	n.dialled = append(n.dialled, address)
	if strings.HasPrefix(address, n.down) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	near, far := net.Pipe()
	go func() {
		for reader := bufio.NewReader(far); ; {
			r, err := http.ReadRequest(reader)
			if err != nil {
				return
			}
			io.Copy(io.Discard, r.Body)
			n.requests = append(n.requests, r)
			io.WriteString(far, n.response)
		}
	}()
	return near, nil
}

func (n *network) post(address string) error {
	defer synctest.Wait()
	return n.Post(context.Background(), Request{URL: address, ID: "1", Body: []byte("{}")})
}

func isNotPublic(err error) bool { return strings.Contains(fmt.Sprint(err), "is not public") }

func TestSpecialAddressIsNeverDialled(t *testing.T) {
	special := strings.Fields(`:: ::1 ::11.0.0.1 ::ffff:0:b00:1 64:ff9b:1::b00:1 100::1 2001::1 2001:1ff::1 2001:db8::1 2002:a00:1:: 2002:b00:1::
		3fff::1 5f00::1 fc00::1 fdff::1 fe80::1 fec0::1 ff02::1 fe80::1%eth0 2a00::1%eth0 ::ffff:11.0.0.1%eth0`)
	for v4 := range strings.FieldsSeq(`0.0.0.0 0.1.2.3 10.255.255.255 100.64.0.0 100.127.255.255 127.0.0.1 127.255.0.1 169.254.0.1 172.16.0.0
		172.31.255.255 192.0.0.8 192.0.2.1 192.88.99.1 192.168.0.1 198.19.255.255 198.51.100.1 203.0.113.1 224.0.0.1 240.0.0.1 255.255.255.255`) {
		special = append(special, v4, "::ffff:"+v4, "64:ff9b::"+v4)
	}
	inNetwork(t, func(t *testing.T, n *network) {
		for _, address := range special {
			n.addresses = publicAddress + " " + address
			literal := n.CheckURL("http://" + net.JoinHostPort(strings.Replace(address, "%", "%25", 1), "80"))
			for _, err := range []error{literal, n.post("http://hooks.example"), n.post("https://hooks.example")} {
				if !isNotPublic(err) || n.dialled != nil {
					t.Fatalf("%s: got %v after dialling %v", address, err, n.dialled)
				}
			}
		}
	})
}

func TestPublicAddressIsDialledAsChecked(t *testing.T) {
	for addresses, want := range map[string]string{
		"100.128.0.0": "100.128.0.0:81", "172.32.0.0": "172.32.0.0:81", "::ffff:11.0.0.1": "11.0.0.1:81",
		"2001:200::1": "[2001:200::1]:81", "64:ff9b::b00:1": "[64:ff9b::b00:1]:81",
		"2a00::1 2a00::2 2a00::3 2a00::4 11.0.0.1": "[2a00::1]:81 [2a00::2]:81 [2a00::3]:81 11.0.0.1:81",
	} {
		inNetwork(t, func(t *testing.T, n *network) {
			n.addresses, n.down = addresses, "[2a00"
			if err := n.post("http://ada:hush@hooks.example:81"); err != nil || strings.Join(n.dialled, " ") != want {
				t.Fatalf("got %v after dialling %v, want %s", err, n.dialled, want)
			}
			if _, password, _ := n.requests[0].BasicAuth(); password != "hush" || n.requests[0].Host != "hooks.example:81" {
				t.Errorf("got %+v, want the password and the host of the URL", n.requests[0])
			}
		})
	}
}

func TestEachConnectionIsCheckedAndHasNoProxy(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		first := errors.Join(n.post("http://hooks.example"), n.post("http://hooks.example"))
		time.Sleep(poolIdleTimeout + time.Second)
		n.addresses = "10.0.0.1"
		if err := n.post("http://hooks.example"); first != nil || !isNotPublic(err) || !slices.Equal(n.dialled, []string{publicAddress + ":80"}) {
			t.Errorf("got %v, then %v, after dialling %v", first, err, n.dialled)
		}
		if n.public.Proxy != nil { // net/http reads the environment once, so a test cannot set it
			t.Error("a proxy would resolve the name again")
		}
	})
}

func TestAllowedConnectionServesNoOtherURL(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		n.addresses = "10.0.0.1"
		allowed := n.post("http://hooks.example/allowed/a")
		if err := n.post("http://hooks.example/other"); allowed != nil || !isNotPublic(err) || len(n.requests) != 1 {
			t.Errorf("got %v, then %v, and %d requests", allowed, err, len(n.requests))
		}
	})
}

func TestResponseIsBoundedAndNotFollowed(t *testing.T) {
	long := strings.Repeat("x", 2*responseBytesMax)
	for _, c := range []struct {
		response, want string
		takes          time.Duration
	}{
		{"307 Moved\r\nContent-Length: 0\r\nLocation: /allowed/hush\r\n\r\n", "status 307", 0},
		{"101 Switch\r\nConnection: Upgrade\r\nUpgrade: x\r\n\r\n", "status 101", 0},
		{"200 OK\r\nX: " + long, "exceeded", 0},
		{"200 OK\r\n\r\n" + long, "<nil>", 0},
		{"200 OK\r\n\r\n", "<nil>", bodyTimeout},
		{"hush\r\n\r\n", "not valid HTTP", 0},
		{"200 OK\r\nhush\r\n\r\n", "not valid HTTP", 0},
		{"200 OK\r\n", "deadline", postTimeout},
	} {
		inNetwork(t, func(t *testing.T, n *network) {
			n.response = "HTTP/1.1 " + c.response
			start := time.Now()
			got := fmt.Sprint(n.post("http://ada:hush@hooks.example/hush?hush"))
			if !strings.Contains(got, c.want) || strings.Contains(got, "hush") || len(n.requests) != 1 || time.Since(start) != c.takes {
				t.Errorf("%.30q: got %.200s after %v and %d requests, want %s", c.response, got, time.Since(start), len(n.requests), c.want)
			}
		})
	}
}

func TestBadURLOrSecretIsRefusedAndNotShown(t *testing.T) {
	good := "whsec_" + strings.Repeat("hush", 8)
	inNetwork(t, func(t *testing.T, n *network) {
		for i, err := range []error{
			n.post("http://ada:hush/@hooks.example"), n.post("ftp://hooks.example/hush"), n.post("http://:80/hush"), n.post("http://LocalHost/hush"),
			n.post("http://hooks.example?hush "),
			CheckSecrets(good[6:], ""), CheckSecrets("", good), CheckSecrets(good, good+"!"), CheckSecrets(good+strings.Repeat("hush", 14), ""),
			n.Post(t.Context(), Request{URL: "http://hooks.example", Secret: "whsec_hush"}),
		} {
			if err == nil || strings.Contains(err.Error(), "hush") || n.dialled != nil {
				t.Errorf("case %d: got %v after dialling %v", i, err, n.dialled)
			}
		}
	})
}

// The example is that of the libraries of Standard Webhooks. The tests of topics run one of them.
func TestSignatureIsThatOfTheSpecification(t *testing.T) {
	r := Request{ID: "msg_p5jXN8AQM9LWM0D4loKWxJek", Header: http.Header{}, Body: []byte(`{"test": 2432232314}`), Secret: "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"}
	if err := r.sign(time.Unix(1614265330, 0)); err != nil || r.Header.Get("Webhook-Signature") != "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=" {
		t.Errorf("got %v, %v", r.Header, err)
	}
}

func TestProblemExplainsAMissingAnswer(t *testing.T) {
	for err, want := range map[error]string{io.EOF: "closed the connection", io.ErrUnexpectedEOF: "closed the connection", context.DeadlineExceeded: "not answered in time"} {
		if got := Problem(err); !strings.Contains(got, want) {
			t.Errorf("%v: got %q, want %q", err, got, want)
		}
	}
}
