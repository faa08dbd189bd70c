//go:build integration

package ordinary

import (
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/shop"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/tally"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/trend"
)

var (
	soakTime  = flag.Duration("soak", 0, "run the soak for this `time` in each mode; with a -gap as long, it has no deployment")
	retention = flag.Duration("retention", 2*time.Minute, "the `time` for which the soak keeps ended runs, idempotency keys and idle accounts")
	documents = flag.Int("documents", 0, "the `number` of runs with large results that the soak of a cluster adds each second, to fill blob files")
)

const (
	// samplePause gives a process that lives for a minute about ten samples.
	samplePause = 5 * time.Second

	// logMiBMax is the guide's allowance for the log of one server: 400 MB.
	logMiBMax = 400e6 / mebibyte
)

// Goal: a long day harms nothing, and leaks nothing. Method: with a short retention the shop's state is constant, so the
// use of each resource must level off.
func TestSoakLevelsOff(t *testing.T) {
	if *soakTime == 0 {
		t.Skip("a long drill: -soak 1h -gap 1m runs it")
	}
	if least := shop.RetentionMin(*rate); *retention < least || *retention > *soakTime/3 {
		t.Fatalf("-retention must be at least %v at this rate, and at most a third of -soak", least)
	}
	if *documents < 0 {
		t.Fatal("-documents must not be negative")
	}
	t.Logf("-soak %v -retention %v -documents %d", *soakTime, *retention, *documents)
	tree := buildShop(t)
	inEachMode(t, func(t *testing.T, m mode) {
		s := &soak{site: newSite(t, m, "soak", tree), resources: resources, series: map[resource][]float64{}}
		s.environment = append(s.environment, shop.RetentionVariable+"="+retention.String())
		s.serveFlags = []string{"--retention", retention.String(), "--signal-retention", retention.String()}
		s.output = io.MultiWriter(s.createFile("series"), t.Output())
		if *documents > 0 {
			s.addDocuments()
		}

		s.spend(s.operate)
		printTables(t, s.site)
		judge(t, s.tally)
		for _, r := range s.resources {
			s.judgeTrend(r)
		}
		if s.blobs != nil {
			s.judgeBlobFiles()
		}
	})
}

// soak is a site whose resources are sampled.
type soak struct {
	*site
	output    io.Writer
	resources []resource
	series    map[resource][]float64
	blobs     *blobFiles // nil without documents
}

// addDocuments must precede the first start.
func (s *soak) addDocuments() {
	if !strings.HasPrefix(s.mode.name, "cluster") {
		s.t.Fatal("-documents needs a cluster, because the soak finds the blob files in its database: add -run Soak/cluster")
	}

	s.documents = *documents
	s.rereadAfter = *retention / 2
	s.serveFlags = append(s.serveFlags, "--memory", blobMemory)
	s.resources = slices.Concat(resources, []resource{blobCount, blobDisk})
}

// operate begins a deployment at each multiple of -gap, up to a quarter of it earlier.
func (s *soak) operate(day *shop.Day) error {
	if s.documents > 0 {
		s.blobs = &blobFiles{database: s.fleets[0].(cluster).database, stored: map[string]int64{}}
	}

	s.printRow("time", func(r resource) string { return r.name }, "findings")
	began := time.Now()
	end := began.Add(*soakTime)
	for number, due := 1, began.Add(*gap); due.Before(end) && time.Now().Before(end); number, due = number+1, due.Add(*gap) {
		s.sampleUntil(due.Add(-time.Duration(s.random.Int64N(int64(*gap))) / 4))
		if err := s.deploy(day, fmt.Sprint("deployment ", number), fleet.replace); err != nil {
			return err
		}
	}
	s.sampleUntil(end)
	return nil
}

// sampleUntil takes at least one sample, and the last one right before it returns.
func (s *soak) sampleUntil(end time.Time) {
	for more := true; more; more = time.Now().Before(end) {
		time.Sleep(samplePause)
		began := time.Now()
		use, err := s.takeSample()
		if err == nil && s.blobs != nil {
			err = s.blobs.measure(s.t.Context(), use)
		}
		if err != nil {
			s.tally.Add(tally.FailedRequest, began, "sample: %v", err)
			continue
		}
		for r, amount := range use {
			s.series[r] = append(s.series[r], amount)
		}
		findings := 0
		for _, harm := range tally.Harms {
			findings += len(s.tally.Findings(harm))
		}
		s.printRow(began.Format(time.TimeOnly), func(r resource) string { return r.format(use[r]) }, fmt.Sprint(findings))
	}
}

func (r resource) format(amount float64) string {
	if r.unit == 1 {
		return fmt.Sprintf("%.0f", amount)
	}
	return fmt.Sprintf("%.1f", amount)
}

func (s *soak) printRow(clock string, cell func(resource) string, findings string) {
	var cells strings.Builder
	for _, r := range s.resources {
		fmt.Fprintf(&cells, "  %*s", len(r.name), cell(r))
	}
	fmt.Fprintf(s.output, "%-8s%s  %8s\n", clock, &cells, findings)
}

func (s *soak) judgeTrend(r resource) {
	course, err := trend.Of(s.series[r])
	s.must(err)
	judged := course
	if r.bursty {
		judged = course.Floors()
	}
	noise := r.noise
	if r.metric == "" {
		noise *= s.copies()
	}
	verdict := "levels off"
	switch {
	case !judged.Grows(noise):
	case course.Last.Peak <= s.room(r):
		verdict = "is undecided, since it may fill up to " + r.format(s.room(r))
	default:
		verdict = "grows"
		s.t.Errorf("%s does not level off", r.name)
	}
	fmt.Fprintf(s.output, "%s %s: %s to %s in the middle third, %s to %s in the last; a rise of %s, and %s is tolerated\n",
		r.name, verdict, r.format(course.Middle.Floor), r.format(course.Middle.Peak), r.format(course.Last.Floor),
		r.format(course.Last.Peak), r.format(judged.Rise()), r.format(judged.Tolerance(noise)))
}

// room returns the size up to which a resource may still be filling. A stop trims the log. Without stops it is trimmed
// by its size, which takes hours at a low rate.
func (s *soak) room(r resource) float64 {
	if (r == logDisk || r == frameDisk) && *gap > *soakTime/3 {
		return logMiBMax * s.copies()
	}
	return 0
}

func (s *soak) copies() float64 {
	if _, ok := s.fleets[0].(*replicas); ok {
		return float64(len(replicas{}.running))
	}
	return 1
}
