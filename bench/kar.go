package bench

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/ports"
)

// The workloads of KAR measure the cost of a call through a sidecar. The server and the
// sidecar run in one process, the application and the callers in others, so that their CPU
// times can be separated. For comparison, the same requests go to a null sidecar: plain
// net/http with constant answers, without a server and a disk. The application is in Go, or
// that of --kar-app.

// The hidden workloads are the processes.
const (
	workloadKARSide = "kar-side" // server and sidecar
	workloadKARNull = "kar-null"
	workloadKARApp  = "kar-app"
)

// The environment variables of the processes have the names of KAR.
const (
	karRuntimePort = "KAR_RUNTIME_PORT"
	karAppPort     = "KAR_APP_PORT"
)

// karKeys is the default number of actors.
const karKeys = 1000

// karProcess is a sidecar or a null sidecar, with its application.
type karProcess struct {
	side, app *child
	base      string // URL of the REST interface
	appBase   string
	appPort   ports.Port
	web       *http.Client
}

// startKAR starts a sidecar or a null sidecar, and an application for it.
func (b *bench) startKAR(ctx context.Context, kind, directory string, callers int) (p *karProcess, err error) {
	reserved, err := ports.Reserve()
	if err != nil {
		return nil, err
	}
	p = &karProcess{appBase: "http://" + reserved.Address(), appPort: reserved, web: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: callers, DisableCompression: true}}}
	appPort := fmt.Sprintf("%s=%d", karAppPort, reserved.Number())
	var port int
	if p.side, port, err = b.startListener(ctx, kind, directory, appPort); err != nil {
		reserved.Release()
		return nil, err
	}
	p.base = fmt.Sprintf("http://127.0.0.1:%d", port)
	environment := []string{appPort, fmt.Sprintf("%s=%d", karRuntimePort, port)}
	if b.options.KARApp == "" {
		p.app, err = startChild(b.stderr, []string{"bench", "--workload", workloadKARApp}, environment...)
	} else {
		p.app, err = startCommand(b.stderr, strings.Fields(b.options.KARApp), environment...)
	}
	if err == nil {
		err = p.waitReady(ctx)
	}
	if err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

// waitReady repeats a call until it succeeds.
func (p *karProcess) waitReady(ctx context.Context) error {
	for end := time.Now().Add(20 * time.Second); ; {
		err := p.post(ctx, "/kar/v1/actor/Bench/first/call/bump", "application/kar+json", "[]", "", http.StatusOK)
		if err == nil || time.Now().After(end) || ctx.Err() != nil {
			return err
		}
		if err := pause(ctx, 20*time.Millisecond); err != nil {
			return err
		}
	}
}

func (p *karProcess) close() {
	defer p.appPort.Release()
	p.web.CloseIdleConnections()
	for _, c := range []*child{p.app, p.side} {
		if c != nil {
			c.Kill()
		}
	}
}

func (p *karProcess) post(ctx context.Context, path, contentType, body, pragma string, want int) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, p.base+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", contentType)
	if pragma != "" {
		r.Header.Set("Pragma", pragma)
	}
	response, err := p.web.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != want {
		err = fmt.Errorf("POST %s: %s: %.200s", path, response.Status, answer)
	}
	return err
}

// karOperation is one call.
type karOperation func(ctx context.Context, p *karProcess, key string) error

func karActor(ctx context.Context, p *karProcess, key string) error {
	return p.post(ctx, "/kar/v1/actor/Bench/"+key+"/call/bump", "application/kar+json", "[]", "", http.StatusOK)
}

func karService(ctx context.Context, p *karProcess, _ string) error {
	return p.post(ctx, "/kar/v1/service/bench/call/echo", "application/json", `"hello"`, "", http.StatusOK)
}

func karTell(ctx context.Context, p *karProcess, key string) error {
	return p.post(ctx, "/kar/v1/actor/Bench/"+key+"/call/note", "application/kar+json", "[]", "async", http.StatusAccepted)
}

// noted returns the number of tells that the application has handled.
func (p *karProcess) noted(ctx context.Context) (n uint64, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, p.appBase+"/noted", nil)
	if err != nil {
		return 0, err
	}
	response, err := p.web.Do(r)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(strings.TrimSpace(string(body)), 10, 64)
}

// slice runs callers for a time. With oneWay, it also waits until the application has handled
// all calls.
func (p *karProcess) slice(ctx context.Context, do karOperation, callers, keys int, oneWay bool, howLong time.Duration) (*measured, error) {
	operations := make([]operation, callers)
	for i := range operations {
		next := i
		operations[i] = func() error {
			next += callers
			return do(ctx, p, "key-"+strconv.Itoa(next%keys))
		}
	}
	if !oneWay {
		return p.side.measure(ctx, operations, howLong, nil)
	}
	before, err := p.noted(ctx)
	if err != nil {
		return nil, err
	}
	return p.side.measure(ctx, operations, howLong, func(accepted uint64) error { return p.waitNoted(ctx, before+accepted) })
}

func (p *karProcess) waitNoted(ctx context.Context, want uint64) error {
	for end := time.Now().Add(drainTimeMax); ; {
		now, err := p.noted(ctx)
		if err != nil || now >= want {
			return err
		}
		if time.Now().After(end) {
			return fmt.Errorf("%d accepted calls are not done after %v", want-now, drainTimeMax)
		}
		if err := pause(ctx, time.Millisecond); err != nil {
			return err
		}
	}
}

// runKAR returns the function of a workload of KAR.
func runKAR(name string, do karOperation, oneWay bool) func(ctx context.Context, b *bench, callers int) error {
	return func(ctx context.Context, b *bench, callers int) (err error) {
		keys := b.options.Keys
		if keys == 0 {
			keys = karKeys
		}
		r, err := b.compareWithNull(name, callers, []string{workloadKARSide, workloadKARNull}, func(workload, directory string) (*contender, error) {
			p, err := b.startKAR(ctx, workload, directory, callers)
			slice := func(howLong time.Duration) (*measured, error) {
				return p.slice(ctx, do, callers, keys, oneWay, howLong)
			}
			return &contender{slice, p.close}, err
		})
		if err != nil {
			return err
		}
		r.Keys, r.P50Limit = keys, round(1.5*r.NullP50+2*r.FdatasyncP50, 1)
		if r.App = b.options.KARApp; r.App == "" {
			r.App = "go"
		}
		return b.print(r, func() error { return b.printComparison(r, "sidecar") })
	}
}
