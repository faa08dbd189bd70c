package cli

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

func TestCommandsStoreAndControlSchedules(t *testing.T) {
	type customer struct{ Name string }
	s, stop := serve(t, t.TempDir(), holdfast.NewApp("billing", holdfast.NewWorkflow[customer, string]("bill").
		Handle(func(_ *holdfast.WorkflowContext, c customer) (string, error) { return c.Name, nil }).Schedule("all", holdfast.Every(1000*time.Hour), customer{})))
	defer stop()
	const put = `put bill acme {"Name":"acme"} `
	for _, c := range []struct {
		line string
		code int
		want string
	}{
		{put + "--cron @yearly --zone Asia/Kolkata --overlap wait --catch-up 3d", 0, "-01-01T00:00:00+05:30 overlap wait catch-up 72h0m0s"},
		{"show bill acme", 0, `from stored rule cron @yearly zone Asia/Kolkata input {"Name":"acme"} next`},
		{"--name bill", 0, "T00:00:00+05:30 Asia/Kolkata stored overlap wait, catch-up 72h0m0s bill all every 1000h0m0s"},
		{"list --limit 1", 0, "--after"},
		{"--limit 1 --all --json", 0, `"id":"all"`},
		{"--name other", 1, "unknown workflow"},
		{"backfill bill acme --from 2020-01-01T00:00:00Z --until 2022-06-01T00:00:00Z", 0, "times in the period: 2"},
		{"backfill bill all --from 100d --json", 0, `{"times":3}`},
		{"run bill all --if-idle", 1, "allows overlaps"},
		{"put bill idle {} --every 1000h --overlap skip", 0, "overlap skip"},
		{"run bill idle --if-idle", 0, "idle@"},
		{"backfill bill all", 2, "--from is missing"},
		{"pause bill acme", 0, "cron @yearly paused"},
		{put + "--every 2d --json", 0, `"schedule":"every 48h0m0s","paused":true`},
		{put + "--monthly 30 --time 9:00 --zone Europe/Berlin", 0, "monthly on day 30 or the last day at 09:00"},
		{put + "--monthly 15 --json", 0, `"monthly":15,"time":"00:00"`},
		{put + "--monthly 0", 1, "want 1 to 31"},
		{put + "--monthly 32", 1, "want 1 to 31"},
		{put + "--monthly 1 --time 24:00", 1, "want 00:00 to 23:59"},
		{put + "--monthly 1 --time=", 2, "--time is empty"},
		{put + "--monthly 1 --every 1h", 1, "it has 2 rules"},
		{put + "--every 1h --time 09:00", 1, "only monthly has"},
		{put, 2, "has no rule"},
		{put + "--cron @daily --zone=", 2, "--zone is empty"},
		{put + "--cron @daily --zone Berlin", 1, `do you mean "Europe/Berlin"`},
		{`put bill acme {"Namee":"acme"} --cron @daily`, 1, `do you mean "Name"`},
		{"delete bill all", 1, "the code declares"},
		{"delete bill acme --json", 0, `"deleted":true`},
		{"show bill acme", 1, "there is no schedule"},
	} {
		got := runAt(t, s.Addr(), "", strings.Fields("schedules "+c.line)...)
		if got.code != c.code || !strings.Contains(strings.Join(strings.Fields(got.stdout+got.stderr), " "), c.want) {
			t.Errorf("%s: got %+v, want code %d and %q", c.line, got, c.code, c.want)
		}
	}
	if got := runAt(t, s.Addr(), "", "schedules", "put", "bill", "m", "{}", "--cron", "0 9 31 * *"); got.code != 0 || !strings.Contains(got.stdout, "day 31 is skipped") {
		t.Errorf("got %+v, want a note about shorter months", got)
	}
}

func TestLargeBackfillAsksOnATerminalAndCanBeTakenBack(t *testing.T) {
	s, stop := serve(t, t.TempDir(), holdfast.NewApp("billing", holdfast.NewWorkflow[int, int]("w").
		Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) { return 0, ctx.Sleep(time.Hour) }).
		Schedule("c", holdfast.Plan{When: holdfast.Cron("* * 29 2 *"), Overlap: holdfast.WaitOverlap}, 0)))
	defer stop()
	const large = "backfill w c --from 2024-01-01T00:00:00Z --until 2025-01-01T00:00:00Z"
	for _, c := range []struct {
		line, typed string
		code        int
		want        string
	}{
		{large, "\n", 1, "starts 1440 runs. Continue? [y/N]"},
		{"drop w c --json", "", 0, `"overlap":"wait"}`},
		{large, "y\n", 0, "times in the period: 1440"},
		{"pause w c", "", 0, "waiting 1439"},
		{"drop w c", "", 0, "skipped 1439"},
		{large + " --yes", "", 0, "times in the period: 1440"},
		{"backfill w c --from 2020-01-01T00:00:00Z --until 2020-02-29T00:09:00Z", "", 0, "times in the period: 10"},
		{"backfill w c --from 1h --until 2h", "", 1, "not after its end"},
	} {
		screen := new(bytes.Buffer)
		silence, _ := io.Pipe() // a terminal stays open after a line
		code := Run(t.Context(), Process{
			Arguments: strings.Fields("schedules " + c.line + " --server " + s.Addr()), Getenv: func(string) string { return "" },
			Stdin: io.MultiReader(strings.NewReader(c.typed), silence), Stdout: screen, Stderr: screen, StdinIsTerminal: true, StdoutIsTerminal: true,
		})
		if code != c.code || !strings.Contains(screen.String(), c.want) {
			t.Errorf("%s: got code %d and %q, want %d and %q", c.line, code, screen.String(), c.code, c.want)
		}
	}
	if got := runAt(t, s.Addr(), "", strings.Fields("schedules "+large)...); got.code != 0 || strings.Contains(got.stdout, "Continue") {
		t.Errorf("in a script: got %+v, want no question", got)
	}
}
