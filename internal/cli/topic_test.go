package cli

import (
	"os"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/program/broker"
)

func TestOperatorErasesASubjectWithItsDeadLetters(t *testing.T) {
	t.Parallel()
	c := serveConnected(t)
	c.expect("topics", "no topics")
	c.expect("topic subscribe t count --kind counter --handler add", `count +counter/\*/add +0 +0`)
	const secret = `topic publish t "secret" --subject ada --idempotency-key k`
	for _, command := range []string{secret, `topic publish t "other" --subject bob`, "topic publish t 2 --subject ada", "topic publish u 1"} {
		c.expect(command, "^$")
	}
	c.await("dead-letters", "(?s)secret.*other|other.*secret")
	c.expect("topic list --limit 1 --all", `\nt +3 +1 +0 .*\nu +1 .*\n$`)
	c.expect("topic events t --subject ada --limit 1", `\n0 .*ada +"secret"\nmore events follow: use --from 2 `)
	c.expect("topic events t --subject ada --limit 1 --all", `"secret"\n2 .*ada +2\n$`)
	c.expect("topic erase t --subject ada", "pass --yes")
	c.expect("topic erase tt --subject ada --yes", `no topic "tt"`)
	c.request("DELETE", "/v1/topics/t/events", "", "^400")
	c.expect("topic erase t --subject ada --yes", "erased events: 2, dead letters: 1")
	c.expect(secret, "^$")
	c.expect("topic events t", `^NUMBER.*\n1 .*"other"\n$`)
	c.expect("dead-letters", `^ID.*\n.*other.*\n$`)
	if audit, _ := os.ReadFile(c.audit); !strings.Contains(string(audit), "subject=ada") || strings.Contains(string(audit), "secret") {
		t.Errorf("got the audit log %s, want the subject without the data", audit)
	}
	c.expect("topic unsubscribe t count", "^$")
	c.expect("topic delete t --yes", "^$")
	c.expect("topic show t", "no topic")
}

func TestExpiredEventWaitsForItsSink(t *testing.T) {
	t.Parallel()
	c := serveConnected(t)
	c.broker.Append("out", broker.Record{})
	c.expect("topic set t --max-age 1ms --create", "at least 1s")
	c.expect("topic set t --max-age 30d --create", "^$")
	c.expect("topic set billing --max-age 30d --create", "^$")
	c.expect("topic set biling --max-age 30d", `(?s)did you mean billing\?.*--create`)
	c.expect("topic show biling", "no topic")
	c.expect("topic show t", "max age +30d")
	c.expect("sink set out --from topic/t --to main/out", "running")
	c.expect("sink pause out", "paused")
	c.expect("topic publish t 1", "^$")
	c.expect("topic set t --max-age 1s", "^$")
	c.await("topic list", `t +1 +1 +1 +1s +expired events are kept for subscription "sink=out"`)
	c.request("GET", "/ui/topics/t", "", "(?s)expired events are kept.*/ui/sinks/out")
	c.expect("sink resume out", "running")
	c.await("topic show t", `events +0\nbytes +0`)
	if got := c.broker.Records("out"); len(got) != 2 {
		t.Errorf("got the records %v, want the event", got)
	}
}

func TestSubscriptionTakesItsSecretsFromAFile(t *testing.T) {
	t.Parallel()
	c, file, secret := serveConnected(t), t.TempDir()+"/secret", "whsec_"+strings.Repeat("hush", 8)+"\r\n"
	const subscribe = "topic subscribe empty a --url http://localhost:1 --secret-file "
	for text, want := range map[string]string{secret + secret: `a +http://localhost:1 +0 +0 +-`, "hush": "malformed secret", secret + "hush": "malformed secret", "": "has 0 secrets"} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		c.expect(subscribe+file, want)
	}
	c.expect(subscribe+"whsec_hush", "want the name of a file")
	if audit, err := os.ReadFile(c.audit); !strings.Contains(string(audit), "empty") || strings.Contains(string(audit), "hush") {
		t.Errorf("got the audit log %s (error %v), want the request without the secret", audit, err)
	}
}
