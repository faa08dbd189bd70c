package webhook

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// The examples that GitHub and Standard Webhooks publish.
const (
	githubSecret   = "It's a Secret to Everybody"
	githubBody     = "Hello, World!"
	githubSum      = "X-Hub-Signature-256: sha256=757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17"
	standardSecret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"
	standardBody   = `{"test": 2432232314}`
	standardID     = "webhook-id: msg_p5jXN8AQM9LWM0D4loKWxJek\n"
	standardTime   = "webhook-timestamp: 1614265330\n"
	standardSum    = "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="
	standardHead   = standardID + standardTime + "webhook-signature: " + standardSum
	signedAt       = 1614265330
)

func sum(text string) []byte {
	mac := hmac.New(sha256.New, []byte("whsec_a"))
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

func githubHead(body string) string {
	return fmt.Sprintf("X-GitHub-Delivery: d\nX-Hub-Signature-256: sha256=%x", sum(body))
}

func stripeHead(at any, body string) string {
	return fmt.Sprintf("Stripe-Signature: t=%v,v1=%x,v1=%x,v0=00", at, sum("other"), sum(fmt.Sprint(at)+"."+body))
}

// rig is a receiver with the hook "shop".
type rig struct {
	Receiver
	t       *testing.T
	file    string
	log     strings.Builder
	outcome string
	stored  []string
	audited int
	failure *msg.Error
}

func newRig(t *testing.T, scheme, secrets string) *rig {
	r := &rig{t: t, file: filepath.Join(t.TempDir(), "secrets")}
	r.write(secrets)
	hook, err := Open(scheme + ":" + r.file)
	if err != nil {
		t.Fatal(err)
	}
	r.Hooks, r.Logger = map[string]Hook{"shop": hook}, slog.New(slog.NewTextHandler(&r.log, nil))
	r.Count = func(_, outcome string) { r.outcome = outcome }
	r.Audit = func(*http.Request, string, string) { r.audited++ }
	r.Store = func(ctx context.Context, _ string, record *broker.Record) *msg.Error {
		if ctx.Err() != nil || record.Time != msg.TimeOf(time.Now()) {
			t.Errorf("got %v and the time %v", ctx.Err(), record.Time)
		}
		r.stored = append(r.stored, fmt.Sprintf("%s %v %.100s", record.ID, record.Headers, record.Value))
		return r.failure
	}
	time.Sleep(time.Until(time.Unix(signedAt, 0)))
	return r
}

func (r *rig) write(secrets string) {
	if err := os.WriteFile(r.file, []byte(secrets), 0o600); err != nil {
		r.t.Fatal(err)
	}
}

// send makes a request whose sender has gone, and checks its outcome.
func (r *rig) send(hook, head, body, want string) *msg.Error {
	r.t.Helper()
	ctx, cancel := context.WithCancel(r.t.Context())
	cancel()
	request := httptest.NewRequestWithContext(ctx, "POST", "/", strings.NewReader(body))
	for line := range strings.SplitSeq(head, "\n") {
		name, value, _ := strings.Cut(line, ": ")
		request.Header.Add(name, value)
	}
	err := r.Receive(httptest.NewRecorder(), request, hook)
	if r.outcome != want || (err == nil) != (want == accepted) {
		r.t.Errorf("%q %.100q: got %s and %v, want %s", head, body, r.outcome, err, want)
	}
	return err
}

func TestOnlySignedAndRecentDeliveriesAreStored(t *testing.T) {
	const event, whole = `{"ID":"x","id":"evt_1","type":"paid"}`, `{"specversion":"1.0","id":"1","type":"t"}`
	svixHead := strings.ReplaceAll(standardHead, "webhook-", "svix-")
	form, large := "payload="+url.QueryEscape(`{"a":"b +&"}`), strings.Repeat("x", RecordBytesMax)
	for _, c := range []struct{ scheme, secrets, head, body, outcome, record string }{
		{"standard", standardSecret, standardHead + "\nce-subject: x\nce_type: x\nContent-Type: text/plain", standardBody, accepted, "msg_p5jXN8AQM9LWM0D4loKWxJek [{content-type text/plain}] " + standardBody},
		{"standard", "\ufeffwhsec_YQ==\r\n\r\n " + standardSecret[6:] + " \r\n", standardID + standardTime + "webhook-signature: v1a,AA v1,? " + standardSum, standardBody, accepted, "msg_p5jXN8AQM9LWM0D4loKWxJek [] " + standardBody},
		{"standard", standardSecret, standardHead, standardBody + " ", badSignature, ""},
		{"standard", standardSecret, "webhook-id: other\n" + standardHead, standardBody, badSignature, ""},
		{"standard", standardSecret, "webhook-timestamp: 1614265331\n" + standardHead, standardBody, badSignature, ""},
		{"standard", standardSecret, standardID + standardTime + "webhook-signature: v1,", standardBody, badSignature, ""},
		{"standard", standardSecret, strings.Replace(standardHead, "v1,", "v2,", 1), standardBody, badSignature, ""},
		{"standard", standardSecret, svixHead, standardBody, accepted, "msg_p5jXN8AQM9LWM0D4loKWxJek [] " + standardBody},
		{"standard", standardSecret, "webhook-id: unsigned\n" + svixHead, standardBody, accepted, "msg_p5jXN8AQM9LWM0D4loKWxJek [] " + standardBody},
		{"standard", standardSecret, "svix-id: other\n" + svixHead, standardBody, badSignature, ""},
		{"standard", "whsec_YQ", standardHead, standardBody, badSignature, ""},
		{"github", githubSecret, githubSum + "\nX-GitHub-Delivery: d\nX-GitHub-Event: push", githubBody, accepted, "d [{ce_type push}] " + githubBody},
		{"github", githubSecret, githubSum[:len(githubSum)-2] + "\nX-GitHub-Delivery: d", githubBody, badSignature, ""},
		{"github", githubSecret, githubSum, githubBody, invalid, ""},
		{"github", githubSecret, githubSum + "\nX-GitHub-Delivery: " + large[:256], githubBody, invalid, ""},
		{"github", "", githubHead(form) + "\nContent-Type: application/x-www-form-urlencoded", form, accepted, `d [{content-type application/json}] {"a":"b +&"}`},
		{"github", "", githubHead(large[33:]), large[33:], accepted, "d [] " + large[:100]},
		{"github", "", githubHead(large[32:]), large[32:], tooLarge, ""},
		{"github", "", "", large + "x", tooLarge, ""},
		{"stripe", "", stripeHead(signedAt-300, event), event, accepted, "evt_1 [{ce_type paid}] " + event},
		{"stripe", "", stripeHead(signedAt+300, whole), whole, accepted, "1 [] " + whole},
		{"stripe", "", stripeHead(signedAt-301, event), event, badTime, ""},
		{"stripe", "", stripeHead(signedAt+301, event), event, badTime, ""},
		{"stripe", "", stripeHead(signedAt*1000, event), event, badTime, ""},
		{"stripe", "", stripeHead(signedAt-301, event) + fmt.Sprint(",t=", signedAt), event, badSignature, ""},
		{"stripe", "", stripeHead("", event), event, badSignature, ""},
		{"stripe", "", fmt.Sprintf("Stripe-Signature: v1=%x", sum(event)), event, badSignature, ""},
		{"stripe", "", githubHead(event), event, badSignature, ""},
		{"stripe", "", stripeHead(signedAt, `{"id":1}`), `{"id":1}`, invalid, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, c.scheme, cmp.Or(c.secrets, "whsec_a"))
			r.send("shop", c.head, c.body, c.outcome)
			if got := strings.Join(r.stored, "\n"); got != c.record {
				t.Errorf("%q: stored %q, want %q", c.head, got, c.record)
			}
		})
	}
}

func TestStrangersGetOneAnswerAndOperatorsTheReasons(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, "standard", standardSecret)
		for range 2 {
			time.Sleep(skewMax + time.Second)
			for range 3 {
				r.write(standardSecret)
				answers := []*msg.Error{r.send(standardSecret, standardHead, standardBody, unknownHook), r.send("shop", "", "", badSignature), r.send("shop", standardHead, standardBody, badTime)}
				r.write(standardSecret + "?")
				for _, got := range append(answers, r.send("shop", standardHead, standardBody, badSecrets)) {
					if got != errRefused {
						t.Errorf("got %v, want %v", got, errRefused)
					}
				}
			}
		}
		if log := r.log.String(); strings.Count(log, "\n") != 8 || r.audited != 24 || !strings.Contains(log, "5m1s off") || strings.Contains(log, standardSecret[6:12]) {
			t.Errorf("got %d audited, want 24, and want 8 lines without the secret:\n%s", r.audited, log)
		}
	})
}

func TestChangedSecretsCountAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, "github", "old")
		for _, step := range [][2]string{{"old", badSignature}, {"old\nwhsec_a\n", accepted}, {"whsec_a\nnew", accepted}, {"", badSecrets}, {"new", badSignature}} {
			r.write(step[0])
			r.send("shop", githubHead("a"), "a", step[1])
		}
	})
}

func TestSenderIsToldToRepeatADeliveryThatIsNotStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, "github", "whsec_a")
		for _, c := range []struct {
			code, outcome string
			status        int
		}{{msg.CodeResourceExhausted, sourceFull, 429}, {msg.CodeNotFound, notStored, 503}, {msg.CodeDeadlineExceeded, notStored, 503}} {
			r.failure = msg.Errorf(c.code, "inner")
			if got := r.send("shop", githubHead("a"), "a", c.outcome); got.HTTPStatus() != c.status || strings.Contains(got.Message, "inner") {
				t.Errorf("%s: got %v, want %d without the cause", c.code, got, c.status)
			}
		}
	})
}

func TestOpenExplainsMistakesWithoutQuotingThem(t *testing.T) {
	file := func(text string) string {
		r := rig{t: t, file: filepath.Join(t.TempDir(), "secrets")}
		r.write(text)
		return r.file
	}
	for text, want := range map[string]string{
		"hush":                                  "want standard:FILE",
		"hush:" + file("a"):                     "want standard:FILE",
		"github:":                               "want standard:FILE",
		"github:hush":                           "read the file of secrets",
		"github:" + t.TempDir():                 "want a regular file",
		"github:" + file(" \n"):                 "has 0 secrets",
		"github:" + file("hush\nb\nc"):          "has 3 secrets",
		"standard:" + file("whsec_YQ\n\nhush!"): "line 3",
		"standard:" + file("whsec_"):            "line 1",
		"stripe:" + file(strings.Repeat("hush", 2000)): "more than 4096 bytes",
	} {
		if _, err := Open(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestFileNamedLikeAVariableStaysAFile(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("SHOP", "variable")
	if err := os.WriteFile("env:SHOP", []byte("file"), 0o600); err != nil {
		t.Fatal(err)
	}
	hook, err := Open("github:env:SHOP")
	if keys, _ := hook.keys(); err != nil || string(keys[0]) != "file" {
		t.Fatalf("got %q and %v, want the secret of the file", keys, err)
	}
	if err := os.Remove("env:SHOP"); err != nil {
		t.Fatal(err)
	}
	if keys, err := hook.keys(); err == nil {
		t.Errorf("got %q without the file, want an error", keys)
	}
}
