package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file has the application and the data of the workload reads. Every share is a share of the size, so the open work
// grows with the history. Nothing is due for a month.

const (
	day = 24 * time.Hour
	// historySpan is the time over which the runs have started.
	historySpan = 28 * day
	// The keys have the prefix of one of so many tenants, and the runs of schedules that of one of so many schedules.
	tenants    = 500
	dailyPlans = 20
)

// profile is the state of an account or a basket.
type profile struct {
	Region    string
	Balance   int
	Notes     string
	Reminders int
}

// consignment is the input of a run. Fate says how it goes on.
type consignment struct {
	Carrier string
	Fate    string
	Days    int
	Notes   string
}

var (
	accountKind    = holdfast.NewEntity[profile]("account")
	openAccount    = holdfast.NewUpdate[profile, holdfast.Void](accountKind, "open")
	reviewAccount  = holdfast.NewUpdate[holdfast.Void, holdfast.Void](accountKind, "review")
	declineAccount = holdfast.NewUpdate[holdfast.Void, holdfast.Void](accountKind, "decline")
	basketKind     = holdfast.NewEntity[profile]("basket")
	fillBasket     = holdfast.NewUpdate[profile, holdfast.Void](basketKind, "open")
	basketsIn      = holdfast.NewView[int, int]("baskets-in")

	shipping     = holdfast.NewWorkflow[consignment, string]("ship")
	carrier      = holdfast.NewAttribute[string](shipping, "carrier")
	shipProgress = holdfast.NewProgress[string](shipping)
	arrived      = holdfast.NewSignal[string](shipping, "arrived")
	reroute      = holdfast.NewRequest[string, string](shipping, "reroute")
	reporting    = holdfast.NewWorkflow[consignment, string]("report")
	printLabel   = holdfast.NewActivity[string, string]("print-label")
	labelQueue   = holdfast.NewQueue("labels")
	noticeFeed   = holdfast.NewFeed[string]("notices")
	auditTopic   = holdfast.NewTopic[string]("audit")
)

func readsApplication() *application {
	const retention = 365 * day
	return &application{app: holdfast.NewApp("bench",
		openAccount.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[profile], p profile) error {
			ctx.State = p
			for n := range p.Reminders {
				reviewAccount.Remind(ctx, fmt.Sprint("review-", n), holdfast.After(time.Duration(60+p.Balance%300+7*n)*day), holdfast.None)
			}
			return nil
		})),
		reviewAccount.Handle(holdfast.Plain(func(*holdfast.UpdateContext[profile]) error { return nil })),
		declineAccount.Handle(holdfast.Plain(func(*holdfast.UpdateContext[profile]) error { return errors.New("the card has expired") })),
		fillBasket.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[profile], p profile) error {
			ctx.State = p
			return nil
		})),
		holdfast.Index(basketKind, basketsIn, 1, func(_ string, p profile, rows *holdfast.Rows[int, int]) { rows.Add(p.Region, p.Balance, p.Balance) }),
		shipping.Handle(shipConsignment).Retain(retention),
		reporting.Handle(func(_ *holdfast.WorkflowContext, c consignment) (string, error) { return c.Notes, nil }).Retain(retention),
		printLabel.Handle(func(context.Context, string) (string, error) { return "", errors.New("the printer is out of paper") },
			holdfast.Retry{First: 60 * day, Max: 60 * day}, holdfast.Within(retention)),
		labelQueue.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 64}}),
		noticeFeed.Options(holdfast.FeedOptions{For: retention}),
	)}
}

func shipConsignment(ctx *holdfast.WorkflowContext, c consignment) (string, error) {
	carrier.Set(ctx, c.Carrier)
	shipProgress.Set(ctx, c.Fate)
	switch c.Fate {
	case "fails":
		return "", fmt.Errorf("%s has refused the parcel after %d days", c.Carrier, c.Days)
	case "sleeps":
		return c.Notes, ctx.Sleep(time.Duration(c.Days) * day)
	case "awaits":
		return arrived.Receive(ctx).Await(ctx)
	case "asked":
		asked, err := reroute.Receive(ctx).Await(ctx)
		if err == nil {
			asked.Reply(ctx, asked.In, nil)
		}
		return "", err
	case "retries":
		return printLabel.Call(ctx, c.Carrier)
	}
	return c.Notes, nil
}

// tenantKey returns the key with a number. A few tenants have most of the keys.
func tenantKey(i int) string {
	share := randomOf(i).Float64()
	return fmt.Sprintf("t%03d-%s", int(share*share*tenants), scattered(i))
}

func randomOf(i int) *rand.Rand { return rand.New(rand.NewPCG(uint64(i), 0x5eed)) }

// notesOf returns a text that mostly has tens of bytes, and sometimes thousands.
func notesOf(i int, random *rand.Rand) string {
	return letters(i, 0, int(20/(random.Float64()+0.005)))
}

// population has the requests that create the entities and the runs of a size.
type population struct {
	size  int
	began time.Time
}

func (p population) timeOf(i int) time.Time {
	return p.began.Add(historySpan / time.Duration(p.size) * time.Duration(i))
}

func entityWith(i int) msg.Ref {
	if i%10 == 9 {
		return msg.Ref{Kind: "basket", Key: tenantKey(i)}
	}
	return msg.Ref{Kind: "account", Key: tenantKey(i)}
}

func (p population) runWith(i int) msg.Ref {
	if i%5 == 4 {
		return msg.Ref{Kind: "report", Key: msg.ScheduledRunID(fmt.Sprint("daily-", i/5%dailyPlans), msg.TimeOf(p.timeOf(i)))}
	}
	return msg.Ref{Kind: "ship", Key: tenantKey(i)}
}

// createEntity gives 3 % of the accounts reminders, and 0.5 % a delayed message.
func (p population) createEntity(ctx context.Context, s *seeder, i int) {
	random := randomOf(i + p.size)
	state := profile{Region: fmt.Sprint("region-", random.IntN(40)), Balance: random.IntN(100_000), Notes: notesOf(i, random)}
	if random.IntN(100) < 3 {
		state.Reminders = 1 + random.IntN(3)
	}

	ref := entityWith(i)
	s.request(ctx, msg.Request{Operation: msg.OperationCall, Target: ref, Handler: "open"}, state)
	if ref.Kind == "account" && random.IntN(200) == 0 {
		due := s.now.Add(time.Duration(60+random.IntN(300)) * day)
		s.request(ctx, msg.Request{Operation: msg.OperationSubmit, Target: ref, Handler: "review", NotBefore: due}, nil)
	}
}

// fates has the thousandths of the runs of ship with each fate. The others complete.
var fates = []struct {
	name  string
	share int
}{{"fails", 20}, {"sleeps", 60}, {"awaits", 20}, {"delayed", 5}, {"retries", 1}}

func (p population) startRun(ctx context.Context, s *seeder, i int) {
	random := randomOf(i + 2*p.size)
	carriers := []string{"north", "north", "north", "south", "east", "west", "air", "sea"}
	c := consignment{Carrier: carriers[random.IntN(len(carriers))], Days: 60 + random.IntN(300), Notes: notesOf(i, random)}
	for left, n := random.IntN(1000), 0; c.Fate == "" && n < len(fates); n++ {
		if left -= fates[n].share; left < 0 {
			c.Fate = fates[n].name
		}
	}

	start := msg.Request{Operation: msg.OperationSubmit, Target: p.runWith(i), Handler: msg.HandlerRun}
	if c.Fate == "delayed" {
		start.NotBefore = s.now.Add(time.Duration(c.Days) * day)
	}
	s.request(ctx, start, c)
}

// seedReads writes the entities and the runs without a server. The first start builds the indexes, as after an upgrade.
func (b *bench) seedReads(ctx context.Context, directory string, size int) error {
	p := population{size: size, began: time.Now().Add(-historySpan)}
	var numbers [partitions][]int32 // those of runs are negative
	for i := range size {
		entity, run := msg.PartitionOf(entityWith(i), "", partitions), msg.PartitionOf(p.runWith(i), "", partitions)
		numbers[entity] = append(numbers[entity], int32(i))
		numbers[run] = append(numbers[run], ^int32(i))
	}

	code := readsApplication().app.Program()
	_, err := seeding{
		code: code,
		fill: func(s *seeder) {
			for _, number := range numbers[s.id] {
				i := int(max(number, ^number))
				s.now = msg.TimeOf(p.timeOf(i))
				if number < 0 {
					p.startRun(ctx, s, i)
				} else {
					p.createEntity(ctx, s, i)
				}
			}
		},
		progress: func(percent int) error {
			b.progress.show("reads: seed %d entities and runs, %d %%", size, percent)
			return nil
		},
	}.write(ctx, directory)
	return errors.Join(err, code.(io.Closer).Close()) // it ends the open runs
}

// sampleID is the id of the run, and the key of the entity and of the feed, that reads of a single one ask for.
const sampleID = "sample"

// addSamples adds what needs a server: schedules, a feed, a topic, dead letters, and the samples.
func addSamples(c *holdfast.ClientContext) error {
	_, opened := openAccount.Call(c, sampleID, profile{Region: "region-1", Reminders: 2})
	_, filled := fillBasket.Call(c, sampleID, profile{Region: "region-1"})
	_, shipped := shipping.Submit(c, sampleID, consignment{Carrier: "air", Fate: "awaits"})
	_, reported := reporting.Call(c, sampleID, consignment{})
	errs := []error{opened, filled, shipped, reported}

	for n := range dailyPlans {
		_, declined := declineAccount.Submit(c, sampleID, holdfast.None)
		_, noticed := noticeFeed.Submit(c, sampleID, "sent")
		scheduled := reporting.PutSchedule(c, fmt.Sprint("daily-", n), holdfast.Every(365*day), consignment{})
		errs = append(errs, declined, noticed, scheduled, auditTopic.Submit(c, sampleID, "seen"))
	}
	return errors.Join(errs...)
}
