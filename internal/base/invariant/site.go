package invariant

// Site is a place in production code that may take a rare but correct path. Under
// the build tag "invariants" a simulator can make it take that path often; this is
// the "buggify" of FoundationDB.
type Site uint8

// The sites. The comment at each names the package and describes the rare path.
const (
	AcceptAtOnce Site = iota // engine: a waiting message becomes durable at its receiver at once
	AckAlone                 // engine: an acknowledgement gets a record of its own at once
	FewGaps                  // engine: few messages may be overtaken before the oldest is accepted
	FillBuffer               // committer: the open buffer has no room
	WriteAtOnce              // committer: a frame is written although more records could join it
	RollEarly                // embedded: a segment ends although it has room
	RefuseWork               // ingress: a request is refused as if there were no room for new work
	ForgetRun                // workflow: a waiting run is not kept in memory
	SiteCount                // number of sites
)

var siteNames = [SiteCount]string{
	AcceptAtOnce: "accept at once", AckAlone: "acknowledge alone", FewGaps: "few gaps", FillBuffer: "fill the buffer",
	WriteAtOnce: "write at once", RollEarly: "roll early", RefuseWork: "refuse work", ForgetRun: "forget a run",
}

// String returns the name of the site in traces.
func (s Site) String() string { return siteNames[s] }
