package scenarios

import (
	"testing"

	"github.com/holdfast-io/holdfast/server"
)

func keepFormat(c *server.Config) { c.KeepFormat = true }

func TestScopeIsRefusedWhileTheDataKeepsItsFormat(t *testing.T) {
	newRigWith(t, server.Services{}, keepFormat).wantAll(
		"POST /restate/scope/acme/call/O/k/hi", "^409 .*a scope needs format 6",
		"POST /restate/scope/acme/send/O/k/hi", "^409 .*a scope needs format 6",
		"GET main/v1/workflows?name=invocation", `"workflows":\[\]`,
		"POST /O/k/hi", "^200 ")
}

func TestScheduleOfHandlerIsRefusedWhileTheDataKeepsItsFormat(t *testing.T) {
	newRigWith(t, server.Services{}, keepFormat).wantAll(
		"PUT main"+schedulePath("service/O@acme/k/hi")+` {"cron":"@daily"}`, "^409 .*a schedule of a service needs format 6",
		"PUT main"+schedulePath("service/S/hi")+` {"cron":"@daily","overlap":"cancel"}`, "^409 .*a schedule of a service needs format 6",
		"GET main/v1/schedules", `"schedules":\[\]`)
}
