//go:build integration && linux

package guest

import (
	"errors"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
)

// services has the program shop under two units: shop is the tutorial's, and holdfast is the package's.
type services struct {
	*machine
	witness *witness
	units   map[string]endpoint
}

// The parts run in order, and each needs those before it.
func testSystemd(t *testing.T, m *machine, w *witness) {
	s := services{m, w, map[string]endpoint{"shop": dial(t, guestIP+":7070"), "holdfast": dial(t, guestIP+":7080")}}
	defer m.try("systemctl stop shop holdfast")
	defer m.explain(t, "journalctl --lines=150 --no-hostname")

	_ = t.Run("the package serves", s.testPackage) &&
		t.Run("the tutorial's unit serves", s.testTutorial) &&
		t.Run("a restart lets activities finish", s.testRestart) &&
		t.Run("a power cut loses nothing", s.testPowerCut) &&
		t.Run("a hungry child fails alone", s.testHungryChild) &&
		t.Run("a removal keeps the data", s.testRemoval)
}

func (s services) property(t *testing.T, unit, name string) string {
	t.Helper()
	return s.run(t, "systemctl show --value --property="+name+" "+unit)
}

// awaitLoopback waits for a server with the default address, and without TLS. It must serve the
// holder of the token in a file, and no stranger.
func (s services) awaitLoopback(t *testing.T, tokenFile string) {
	t.Helper()
	s.run(t, "until ss -Hltn src 127.0.0.1:7070 | grep -q .; do sleep 1; done; until holdfast overview --token-file "+tokenFile+"; do sleep 1; done")
	if got := s.run(t, "holdfast overview 2>&1 || true"); !strings.Contains(got, "needs a login") {
		t.Errorf("a stranger got %q, want a refusal", got)
	}
}

func (s services) testPackage(t *testing.T) {
	s.run(t, `
		dpkg --install /mnt/holdfast_amd64.deb
		holdfast token add first --role operate --tokens /etc/holdfast/tokens >/tmp/first
		systemctl enable --now holdfast`)
	s.awaitLoopback(t, "/tmp/first")
	want(t, "the data's owner and mode", s.run(t, "stat --format='%U %a' /var/lib/holdfast/holdfast-data"), "holdfast 700")

	// The rest of the drill runs a program of its own under this unit, as deploy.md describes.
	s.run(t, `
		install /mnt/shop /usr/local/bin/
		install -D -o holdfast -m 0600 -t /etc/holdfast /mnt/secrets/{cert.pem,key.pem,tokens}
		echo 'HOLDFAST_FLAGS="--listen :7080 --tls-cert /etc/holdfast/cert.pem --tls-key /etc/holdfast/key.pem --tokens /etc/holdfast/tokens"' >/etc/default/holdfast`)
	s.write(t, "/etc/systemd/system/holdfast.service.d/shop.conf", "[Service]\nExecStart=\nExecStart=/usr/local/bin/shop serve $HOLDFAST_FLAGS")

	// The new port answers only if an upgrade keeps the edited flags, and restarts the service.
	s.run(t, "dpkg --install /mnt/holdfast_amd64.deb")
	s.units["holdfast"].succeed(t, http.MethodGet, "/readyz", "", "")
	s.units["holdfast"].wantLogin(t, "/v1/whoami")
}

// snippet returns the first block of code in the tutorial's last page that begins with a text.
func snippet(t *testing.T, start string) string {
	t.Helper()
	block := regexp.MustCompile("(?s)```[a-z]+\n(" + regexp.QuoteMeta(start) + ".*?)```")
	match := block.FindStringSubmatch(read(t, checkout("docs/guide/tutorial/4-deploy.md")))
	if match == nil {
		t.Fatalf("the tutorial has no code that begins with %q", start)
	}
	return match[1]
}

func (s services) testTutorial(t *testing.T) {
	const path = "/etc/systemd/system/shop.service"
	const sudo = `sudo() { "$@"; }; `
	unit := snippet(t, "[Unit]")
	s.write(t, path, unit)
	s.run(t, sudo+"cd /mnt/secrets; "+snippet(t, "sudo groupadd"))
	s.run(t, sudo+"cd /mnt; "+snippet(t, "sudo install shop"))
	s.awaitLoopback(t, "/mnt/secrets/ada")

	s.run(t, sudo+"cd /mnt/secrets; "+snippet(t, "sudo install -g"))
	s.write(t, path, regexp.MustCompile("ExecStart=.*\n").ReplaceAllLiteralString(unit, snippet(t, "ExecStart=")))
	s.run(t, "systemctl daemon-reload; systemctl restart shop")
	s.units["shop"].succeed(t, http.MethodGet, "/readyz", "", "")
	s.units["shop"].wantLogin(t, "/v1/whoami")
}

func (s services) testRestart(t *testing.T) {
	for unit, e := range s.units {
		plain, once := unit+"-restart", unit+"-restart-once"
		e.begin(t, s.witness, plain, job{})
		e.begin(t, s.witness, once, job{Once: true})
		process := s.property(t, unit, "MainPID")

		s.run(t, "systemctl restart --no-block "+unit+"; until systemctl show --property=SubState "+unit+" | grep stop-sigterm; do sleep 1; done")
		s.witness.release(plain, once)

		await(t, unit+" has a new process", func() bool {
			now := s.property(t, unit, "MainPID")
			return now != process && now != "0"
		})
		e.wantResult(t, s.witness, plain, 1)
		e.wantResult(t, s.witness, once, 1)
	}
}

func (s services) testPowerCut(t *testing.T) {
	// If the kernel waits an hour before it writes back, the cut loses all that was not synced. A file shows that it does.
	s.run(t, "sysctl vm.dirty_{writeback,expire}_centisecs=360000; touch /unsynced; sync")
	var loads []*load
	for unit, e := range s.units {
		e.begin(t, s.witness, unit+"-cut", job{})
		e.begin(t, s.witness, unit+"-cut-once", job{Once: true})
		loads = append(loads, e.startLoad(t, "a"), e.startLoad(t, "b"))
	}
	for _, l := range loads {
		l.awaitMore(t)
	}

	s.run(t, "echo lost >>/unsynced")
	s.cutPower()
	s.boot(t)

	want(t, "the file that was not synced", s.run(t, "cat /unsynced"), "")
	for _, l := range loads {
		l.awaitMore(t)
		l.stop()
	}
	for unit, e := range s.units {
		s.witness.release(unit+"-cut", unit+"-cut-once")
		e.wantResult(t, s.witness, unit+"-cut", 2)
		if _, err := jobs.Result(e.with(t), unit+"-cut-once"); !errors.Is(err, holdfast.ErrOutcomeUnknown) {
			t.Errorf("AtMostOnce under %s: got %v, want an unknown outcome", unit, err)
		}
		want(t, "the attempts of AtMostOnce under "+unit, s.witness.attempts(unit+"-cut-once"), 1)
	}
}

func (s services) testHungryChild(t *testing.T) {
	for unit, e := range s.units {
		neighbour, hungry := unit+"-neighbour", unit+"-hungry"
		s.run(t, "systemctl set-property --runtime "+unit+" MemoryMax=512M")
		process := s.property(t, unit, "MainPID")
		e.begin(t, s.witness, neighbour, job{Once: true})

		s.witness.release(hungry)
		e.begin(t, s.witness, hungry, job{MiB: hungryMiB, Attempts: 2})
		if _, err := jobs.Result(e.with(t), hungry); err == nil || !strings.Contains(err.Error(), "signal: killed") {
			t.Errorf("the hungry job under %s: got %v, want a killed child", unit, err)
		}

		s.witness.release(neighbour)
		e.wantResult(t, s.witness, neighbour, 1)
		want(t, "the kernel's kills under "+unit, s.run(t, "grep 'oom_kill ' /sys/fs/cgroup/system.slice/"+unit+".service/memory.events"), "oom_kill 2")
		want(t, "the process of "+unit, s.property(t, unit, "MainPID"), process)
		want(t, "the state of "+unit, s.property(t, unit, "SubState"), "running")
	}
}

func (s services) testRemoval(t *testing.T) {
	e := s.units["holdfast"]
	_, err := add.Call(e.with(t), "kept", 7)
	must(t, err)

	s.run(t, "dpkg --remove holdfast")
	want(t, "the state after the removal", s.property(t, "holdfast", "ActiveState"), "inactive")

	s.run(t, "dpkg --install /mnt/holdfast_amd64.deb; systemctl start holdfast")
	sum, err := add.Call(e.with(t), "kept", 1)
	must(t, err)
	want(t, "the sum after another installation", sum, 8)
}
