//go:build integration

package drill

import (
	"bytes"
	"context"
	"errors"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/examples/bank/bank"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: the drill passes for a correct bank, and reports the mistake of any other. Method:
// this test starts itself as the server. An environment variable selects the mistake of the
// bank.

const faultVariable = "HOLDFAST_DRILL_FAULT"

func TestMain(m *testing.M) {
	if os.Getenv(serverVariable) == "" {
		os.Exit(m.Run())
	}
	app := bankWith(os.Getenv(faultVariable))
	if IsPiped() {
		os.Exit(ServePiped(app))
	}
	server.Main(app)
}

// bankWith returns a bank that sometimes makes a mistake.
func bankWith(fault string) *holdfast.App {
	if fault == "" {
		return bank.App()
	}
	var deposits atomic.Int64
	deposit := func(ctx *holdfast.UpdateContext[bank.Account], amount int64) (int64, error) {
		n := deposits.Add(1) // the first hundred open accounts
		now := n == 105      // once in a process: no transfer explains two mistakes at one account
		switch {
		case fault == "dies" && n > 100:
			os.Exit(3)
		case fault == "loses" && now:
			amount = 0
		case fault == "doubles" && now:
			amount *= 2
		case fault == "makes" && now:
			amount++
		}
		ctx.State.Balance += amount
		return ctx.State.Balance, nil
	}
	withdraw := func(ctx *holdfast.UpdateContext[bank.Account], amount int64) (int64, error) {
		if ctx.State.Balance < amount {
			return 0, bank.ErrInsufficient
		}
		ctx.State.Balance -= amount
		return ctx.State.Balance, nil
	}
	return holdfast.NewApp("bank",
		bank.Deposit.Handle(deposit), bank.Withdraw.Handle(withdraw),
		bank.Transfer.Handle(func(ctx *holdfast.UpdateContext[bank.Account], move bank.Move) (int64, error) {
			left, err := withdraw(ctx, move.Amount)
			if err != nil {
				return 0, err
			}
			bank.Deposit.Send(ctx, move.To, move.Amount)
			return left, nil
		}),
		bank.Events(), bank.Workflows(),
		bank.Balance.Handle(holdfast.NoInput(func(ctx *holdfast.ReadContext[bank.Account]) (int64, error) {
			return ctx.State.Balance, nil
		})))
}

// runDrill runs a drill with its files in a directory of the test.
func runDrill(t *testing.T, ctx context.Context, fault string, arguments ...string) (code int, stdout, stderr string) {
	t.Helper()
	directory := t.TempDir()
	t.Setenv("TMPDIR", directory)
	t.Setenv(faultVariable, fault)
	var out, progress bytes.Buffer
	code = Main(ctx, arguments, &out, &progress)
	left, err := os.ReadDir(directory)
	if err != nil || len(left) > 0 {
		t.Errorf("the drill leaves %v (error %v), want nothing", left, err)
	}
	goleak.VerifyNone(t)
	return code, out.String(), progress.String()
}

func TestCorrectBankPasses(t *testing.T) {
	fulltest.Slow(t, "kills processes")
	code, stdout, stderr := runDrill(t, t.Context(), "", "--accounts", "40", "--kills", "3", "--duration", "1500ms")
	want := regexp.MustCompile(`^drill: ok transfers=[1-9]\d* kills=3 lost=0 doubled=0 recovery_ms=\d+ workflows=[1-9]\d* events=[1-9]\d*\n$`)
	if code != 0 || !want.MatchString(stdout) {
		t.Fatalf("got exit code %d and %q, want 0 and %v\n%s", code, stdout, want, stderr)
	}
	if strings.Contains(stderr, "\r") || !strings.Contains(stderr, "2 of 3 kills") {
		t.Errorf("progress that is not for a terminal is %q, want lines for each stage", stderr)
	}
	if strings.Count(stderr, "Killed the server after ") != 3 || !strings.Contains(stderr, "holds 10000000 cents, and began with 10000000") {
		t.Errorf("the explanation is %q, want three kills and the total", stderr)
	}
}

// TestAFaultyBankFails runs the drill without deduplication, and with mistakes in the
// handlers.
func TestAFaultyBankFails(t *testing.T) {
	fulltest.Slow(t, "kills processes")
	for _, c := range []struct{ name, fault, kills, duration, flag, says string }{
		{"repeats are not recognised", "", "1", "500ms", "--fresh-keys", `doubled=[1-9].*answered differently`},
		{"deposits are lost", "loses", "0", "1ns", "--keep=false", `lost=[1-9]\d* doubled=0.*accounts are wrong`},
		{"deposits are done twice", "doubles", "0", "1ns", "--keep=false", `lost=0 doubled=[1-9].*accounts are wrong`},
		{"money is made", "makes", "0", "1ns", "--keep=false", `in a way that no transfer explains`},
		{"the server ends by itself", "dies", "1", "10m", "--keep=false", `ended by itself: exit status 3`},
		{"the server ends during the last transfers", "dies", "0", "1ns", "--keep=false", `ended by itself: exit status 3`},
	} {
		t.Run(c.name, func(t *testing.T) {
			code, stdout, stderr := runDrill(t, t.Context(), c.fault,
				"--accounts", "100", "--kills", c.kills, "--duration", c.duration, "--seed", "7", c.flag)
			want := regexp.MustCompile(`^drill: FAILED transfers=\d+ kills=[01] .*` + c.says + `.*\n$`)
			if code != 1 || !want.MatchString(stdout) {
				t.Errorf("got exit code %d and %q, want 1 and %v", code, stdout, want)
			}
			if !strings.Contains(stderr, `server: {"time"`) {
				t.Errorf("the log of the server is not shown: %s", stderr)
			}
		})
	}
}

func TestDrillFailsIfItsMemoryHasNoEffect(t *testing.T) {
	fulltest.Slow(t, "starts a process")
	code, stdout, _ := runDrill(t, t.Context(), "", "--accounts", "2", "--clients", "1", "--kills", "0", "--duration", "1ns", "--memory", "1GiB")
	if code != 1 || !strings.Contains(stdout, "no state has left the memory of 1GiB") {
		t.Errorf("got exit code %d and %q, want 1 and the reason", code, stdout)
	}
}

// TestAnInterruptedDrillCleansUp cancels the context, as Ctrl-C does.
func TestAnInterruptedDrillCleansUp(t *testing.T) {
	why := errors.New("interrupted by the test")
	ctx, cancel := context.WithCancelCause(t.Context())
	time.AfterFunc(500*time.Millisecond, func() { cancel(why) })
	code, stdout, _ := runDrill(t, ctx, "", "--duration", "1m")
	if code != 1 || !strings.HasPrefix(stdout, "drill: FAILED ") || !strings.Contains(stdout, why.Error()) {
		t.Errorf("got exit code %d and %q, want 1 and the reason", code, stdout)
	}
}

func TestInvalidFlagsAreRefused(t *testing.T) {
	for _, c := range []struct{ flags, says string }{
		{"--accounts 1", "--accounts is 1, want 2 to"},
		{"--clients 0", "--clients is 0, want 1 to"},
		{"--kills -1", "--kills is -1, want 0 to"},
		{"--duration 0s", "--duration is 0s"},
		{"--duration soon", `invalid value "soon"`},
		{"--dance", "not defined: -dance"},
		{"now", `"now" is not a flag`},
	} {
		var stdout, stderr bytes.Buffer
		code := Main(t.Context(), strings.Fields(c.flags), &stdout, &stderr)
		if code != 2 || stdout.Len() > 0 || !strings.Contains(stderr.String(), c.says) {
			t.Errorf("%s: got exit code %d, %q and %q, want 2 and %q", c.flags, code, &stdout, &stderr, c.says)
		}
	}
}

func TestHelpHidesTheFault(t *testing.T) {
	var stdout, stderr bytes.Buffer
	if code := Main(t.Context(), []string{"--help"}, &stdout, &stderr); code != 0 || stderr.Len() > 0 {
		t.Errorf("got exit code %d and %q, want 0 and nothing", code, &stderr)
	}
	if text := stdout.String(); !strings.Contains(text, "-accounts") || strings.Contains(text, hiddenFlag) {
		t.Errorf("help is %q, want the flags without %s", text, hiddenFlag)
	}
}

// TestAClusterKeepsEveryTransfer needs PostgreSQL.
func TestAClusterKeepsEveryTransfer(t *testing.T) {
	fulltest.Drill(t)
	code, stdout, stderr := drillCluster(t, "", "--accounts", "40", "--duration", "2s", "--seed", "7")
	want := regexp.MustCompile(`^drill: ok transfers=[1-9]\d* kills=[1-9]\d* moves=\d+ lost=0 doubled=0 pause_ms=\d+\n$`)
	if code != 0 || !want.MatchString(stdout) {
		t.Fatalf("got exit code %d and %q, want 0 and %v\n%s", code, stdout, want, stderr)
	}
}

// TestAFaultyClusterFails opens so many accounts that the nodes make their mistake at any speed.
func TestAFaultyClusterFails(t *testing.T) {
	fulltest.Drill(t)
	code, stdout, _ := drillCluster(t, "loses", "--accounts", "500", "--duration", "500ms", "--seed", "7")
	if want := regexp.MustCompile(`^drill: FAILED .*accounts are wrong`); code != 1 || !want.MatchString(stdout) {
		t.Errorf("got exit code %d and %q, want 1 and %v", code, stdout, want)
	}
}

func drillCluster(t *testing.T, fault string, arguments ...string) (code int, stdout, stderr string) {
	t.Helper()
	t.Setenv(faultVariable, fault)
	var out, progress bytes.Buffer
	code = ClusterMain(t.Context(), arguments, &out, &progress)
	if strings.Contains(out.String(), database.ErrMissing.Error()) {
		t.Skip(database.ErrMissing)
	}
	return code, out.String(), progress.String()
}
