package cli

import (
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
		{"--name other", 0, "there are no schedules"},
		{"backfill bill acme --from 2020-01-01T00:00:00Z --until 2022-06-01T00:00:00Z", 0, "times in the period: 2"},
		{"backfill bill all --from 100d --json", 0, `{"times":3}`},
		{"backfill bill all", 2, "--from is missing"},
		{"pause bill acme", 0, "cron @yearly paused"},
		{put + "--every 2d --json", 0, `"schedule":"every 48h0m0s","paused":true`},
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
}
