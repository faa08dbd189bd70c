//go:build integration

package books

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// tenfold is one level of a type with 1,110 fields, like that of an SDK.
type tenfold[T any] struct {
	FirstOfItsLevel, SecondOfItsLevel, ThirdOfItsLevel, FourthOfItsLevel, FifthOfItsLevel  T
	SixthOfItsLevel, SeventhOfItsLevel, EighthOfItsLevel, NinthOfItsLevel, TenthOfItsLevel T
}

type sdkType = *tenfold[tenfold[tenfold[int]]]

// jobsCount is about twice the number of such inputs for which the record of fields has room.
const jobsCount = 20

func jobsWith[In any]() *holdfast.App {
	var jobs holdfast.Parts
	for n := range jobsCount {
		jobs = append(jobs, holdfast.NewWorkflow[In, void](fmt.Sprint("job-", n)).Handle(func(ctx flow, _ In) (void, error) {
			return void{}, ctx.Sleep(time.Hour)
		}))
	}
	return holdfast.NewApp("shop", jobs)
}

func TestRenamedFieldBesideALargeTypeParksItsRun(t *testing.T) {
	type original struct {
		Cents    int
		Manifest sdkType
	}
	type renamed struct {
		Amount   int
		Manifest sdkType
	}

	inSite(t, jobsWith[original](), func(s *site) {
		for n := range jobsCount {
			s.want(fmt.Sprintf(`POST /v1/workflows/job-%d/1?wait=0 {"Cents":500}`, n), "^20")
		}
		time.Sleep(time.Minute)
		s.crash()

		s.deploy(jobsWith[renamed]())
		time.Sleep(2 * time.Hour)
		for n := range jobsCount {
			s.want(fmt.Sprintf("GET /v1/workflows/job-%d/1", n), `"status":"running".*has lost a field`)
		}
	})
}
