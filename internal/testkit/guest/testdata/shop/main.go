// Command shop is the program that the guest's drill deploys. It has counters, and jobs that run a child process.
//
// Invariants:
//
//  1. Each attempt of a job reports to the drill's witness, and goes on only when that answers. So the drill
//     counts attempts from outside, and decides how long they run.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

type counter struct{ N int }

type job struct {
	Witness  string // a URL, whose answer is the job's result
	MiB      int    // that the child then fills
	Once     bool   // the activity has AtMostOnce
	Attempts int    // at most; 0: no limit
}

var (
	counters = holdfast.NewEntity[counter]("counter")
	add      = holdfast.NewUpdate[int, int](counters, "add")
	noon     = holdfast.NewRead[string, string](counters, "noon")
	work     = holdfast.NewActivity[job, string]("work")
	workOnce = holdfast.NewActivity[job, string]("work-once")
	jobs     = holdfast.NewWorkflow[job, string]("job")
)

func main() {
	if len(os.Args) == 4 && os.Args[1] == "child" {
		if err := child(os.Args[2], os.Args[3]); err != nil {
			log.Fatal(err)
		}
		return
	}

	long := holdfast.Timeout(time.Hour)
	server.Main(holdfast.NewApp("shop", add.Handle(addTo), noon.Handle(noonIn), jobs.Handle(runJob),
		work.Handle(runChild, long), workOnce.Handle(runChild, long, holdfast.AtMostOnce())))
}

func addTo(ctx *holdfast.UpdateContext[counter], n int) (int, error) {
	ctx.State.N += n
	return ctx.State.N, nil
}

// noonIn returns the time in a zone at noon UTC of a day in summer.
func noonIn(_ *holdfast.ReadContext[counter], zone string) (string, error) {
	location, err := time.LoadLocation(zone)
	if err != nil {
		return "", err
	}
	return time.Date(2020, time.July, 1, 12, 0, 0, 0, time.UTC).In(location).Format("15:04"), nil
}

func runJob(ctx *holdfast.WorkflowContext, j job) (string, error) {
	if j.Once {
		return workOnce.Call(ctx, j)
	}
	return work.Call(ctx, j, holdfast.Retry{Attempts: j.Attempts})
}

func runChild(ctx context.Context, j job) (string, error) {
	output, err := exec.CommandContext(ctx, os.Args[0], "child", j.Witness, strconv.Itoa(j.MiB)).Output()
	return string(output), err
}

func child(witness, mebibytes string) error {
	size, err := strconv.Atoi(mebibytes)
	if err != nil {
		return err
	}
	response, err := http.Get(witness)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}

	// The kernel counts a page only once it is written.
	memory := make([]byte, size<<20)
	for i := 0; i < len(memory); i += os.Getpagesize() {
		memory[i] = 1
	}

	_, err = fmt.Print(string(answer))
	return err
}
