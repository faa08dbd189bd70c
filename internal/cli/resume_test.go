//go:build integration

package cli

import (
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

const boxManifest = `{"minProtocolVersion":5,"maxProtocolVersion":6,"services":[{"name":"Box","ty":"VIRTUAL_OBJECT","handlers":[
	{"name":"add","retryPolicyMaxAttempts":1},{"name":"poll","retryPolicyInitialInterval":3600000}]}]}`

// serveBox fails behind its first command, unless its address ends with /fixed.
func serveBox(w http.ResponseWriter, r *http.Request) {
	if strings.HasSuffix(r.URL.Path, "/discover") {
		_, _ = io.WriteString(w, boxManifest)
		return
	}
	var m frames.Message
	list := []frames.Frame{{Type: frames.TypeRun, Body: m.Number(11, 1)}, {Type: frames.TypeError, Body: m.Number(1, 500).Text(2, "the lid is stuck")}}
	if strings.HasPrefix(r.URL.Path, "/fixed/") {
		list = []frames.Frame{{Type: frames.TypeOutput, Body: m.Bytes(14, m.Text(1, `"mended"`))}, {Type: frames.TypeEnd}}
	}
	w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
	_, _ = w.Write(frames.Append(nil, list...))
}

// newBoxRig returns a server with the failing Box, and the address of the fixed one.
func newBoxRig(t *testing.T) (r *serviceRig, fixed string) {
	t.Parallel()
	r = newServiceRig(t, server.Config{DataDir: t.TempDir()})
	service := livetest.NewUnstartedServer(t, http.HandlerFunc(serveBox))
	service.Start()
	t.Cleanup(service.Close)
	r.run("Box", "service", "register", service.URL, "--http1")
	return r, service.URL + "/fixed"
}

// send returns the id of a new invocation.
func (r *serviceRig) send(path string) string {
	_, id := r.fetch(http.MethodPost, r.ServicesAddr()+path, "", "Accepted", http.Header{})
	return id
}

func (r *serviceRig) awaitOverview(pattern string) {
	r.t.Helper()
	livetest.Eventually(r.t, "the overview has "+pattern, func() bool { return regexp.MustCompile(pattern).MatchString(r.run("", "overview")) })
}

func TestOverviewNamesServiceKeyAndHandler(t *testing.T) {
	r, _ := newBoxRig(t)
	r.lacks(r.run("", "overview"), "SERVICE")
	id := r.send("/Box/ann/add/send")
	r.send("/Box/bob/add/send")
	r.send("/Box/eve/add/send?delay=1h")
	r.awaitOverview(`Box +add +paused +2 .* ann +the lid is stuck`)
	r.awaitOverview(`Box +add +sleeping +1 .* eve`)
	r.page("/ui/", "2 invocations</a> are paused")
	r.page("/ui/", ">Box/add</a>")
	r.page("/ui/workflows", "Box/bob/add")
	r.page("/ui/workflows/invocation/"+id, "Box/ann/add")

	id = r.send("/Box/joe/poll/send")
	r.awaitOverview(`(?s)Box +poll +retrying +1 .*Box/joe/poll ` + id + `: the lid is stuck`)
	r.run(`"invoked":"Box/joe/poll"`, "overview", "--json")
	r.page("/ui/", "Box/joe/poll</strong> keeps failing")
}

func TestCommandsAndConsoleResumeInvocationsOnTheNewestDeployment(t *testing.T) {
	r, fixed := newBoxRig(t)
	var ids []string
	for _, key := range []string{"a", "b", "c", "d"} {
		ids = append(ids, r.send("/Box/"+key+"/add/send"))
	}
	r.awaitOverview(`paused +4`)
	r.run("Box", "service", "register", fixed, "--http1")
	wantBackupOutput(t, r.Addr(), 1, "no deployment", "workflow", "resume", "invocation", ids[0], "--deployment", "dp_1")
	wantBackupOutput(t, r.Addr(), 2, "flag of resume", "bulk", "workflows", "cancel", "--is", "paused", "--deployment", "latest")
	r.run(`"resumed":true`, "workflow", "resume", "invocation", ids[0], "--deployment", "latest", "--json")
	r.run("1 matched, 1 done", "bulk", "workflows", "resume", "--attribute", "key=b", "--deployment", "latest")

	r.page("/ui/workflows/invocation/"+ids[2], "do=resume-latest")
	r.page("/ui/workflows", "do=resume-latest")
	form := http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}
	r.fetch(http.MethodPost, r.Addr()+"/ui/do", "do=resume-latest&once=AAAAAAAAAAAAAAAAAAAAAAAAAA&target=invocation/"+ids[2], "", form)
	r.fetch(http.MethodPost, r.Addr()+"/ui/do", "do=resume-latest&once=BBBBBBBBBBBBBBBBBBBBBBBBBB&all=true&is=paused&until=0s", "", form)
	r.awaitOverview(`completed +4`)
	for _, id := range ids {
		r.fetch(http.MethodGet, r.ServicesAddr()+"/restate/output/"+id, "", "mended", http.Header{})
	}

	plain, _ := serveTally(t, server.Config{DataDir: t.TempDir()})
	wantBackupOutput(t, plain, 1, "--services", "workflow", "resume", "invocation", ids[0], "--deployment", "latest")
}
