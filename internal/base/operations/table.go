package operations

// Parameters that several operations have.
const (
	bulkOptions    = "dry_run select "
	runFilters     = "name is find since until cause attribute edition schedule"
	stuckFilters   = "kind key find since until cause"
	waitingFilters = "kind key for find since until"
	restartOptions = "from force drop_signals restart_children completed_children"
	searchOptions  = "from before reverse limit after stale count sum"
)

// Entities, events and sent requests.
var (
	Call          = declare("{handler}", "POST", "entities/{kind}/{key}/{handler}", Identified, "peek remote")
	Submit        = declare("{handler}.send", "POST", "entities/{kind}/{key}/{handler}/send", Identified, "delay at remote")
	ListEntities  = declare("_list", "GET", "entities/{kind}", Reads, "limit after prefix details")
	Inspect       = declare("_inspect", "GET", "entities/{kind}/{key}", Reads, "")
	Exists        = declare("_exists", "HEAD", "entities/{kind}/{key}", Reads, "")
	Delete        = declare("_delete", "DELETE", "entities/{kind}/{key}", Identified, "version")
	Reminders     = declare("_reminders", "GET", "entities/{kind}/{key}/reminders", Reads, "")
	EntityDetails = declare("_details", "GET", "entities/{kind}/{key:any}/_details", Reads, "")
	CallDetails   = declare("", "POST", "entities/{kind}/{key}/_details", Identified, "peek remote") // Call of a handler with this name
	Raise         = declare("raise", "POST", "events/{name:event}", Identified, "")
	SubmitEvent   = declare("sendEvent", "POST", "events/{name:event}/send", Identified, "")
	Result        = declare("invocation", "GET", "invocations/{id:invocation}", Reads, "wait")
	Erase         = declare("erase", "POST", "erase/{kind}/{key}", Identified, "children run")
)

// Runs of workflows, and their promises.
var (
	Start      = declare("run", "POST", "workflows/{kind}/{id:key}", Identified, "wait on_conflict delay at remote place restart")
	StartNew   = declare("run_new", "POST", "workflows/{kind}", Identified, "wait on_conflict delay at")
	Signal     = declare("{handler}", "POST", "workflows/{kind}/{id:key}/signals/{handler}", Identified, "delay at if_started remote run")
	Query      = declare("{handler}", "POST", "workflows/{kind}/{id:key}/queries/{handler}", Reads, "")
	Ask        = declare("{handler}", "POST", "workflows/{kind}/{id:key}/requests/{handler}", Identified, "wait start on_conflict run")
	AskAgain   = declare("{handler}._reply", "GET", "workflows/{kind}/{id:key}/requests/{handler}/{idempotency_key}", Reads, "wait")
	Await      = declare("_await", "POST", "await/{kind}", Reads, "wait remote")
	ListRuns   = declare("_runs", "GET", "workflows/{kind}", Reads, "limit after status")
	Describe   = declare("_describe", "GET", "workflows/{kind}/{id:key}", Reads, "wait limit after")
	Progress   = declare("_progress", "GET", "workflows/{kind}/{id:key}/progress", Reads, "")
	KeptRuns   = declare("_kept_runs", "GET", "workflows/{kind}/{id:key}/runs", Reads, "")
	History    = declare("_history", "GET", "workflows/{kind}/{id:key}/history", Reads, "journal run")
	Steps      = declare("_steps", "GET", "workflows/{kind}/{id:key}/steps", Reads, "before limit run")
	RetryStep  = declare("_retry", "POST", "workflows/{kind}/{id:key}/steps/{step}/retry", Identified, "run")
	FailStep   = declare("_fail", "POST", "workflows/{kind}/{id:key}/steps/{step}/fail", Identified, "run")
	Restart    = declare("_restart", "POST", "workflows/{kind}/{id:key}/restart", Identified, "run dry_run "+restartOptions)
	Cancel     = declare("_cancel", "POST", "workflows/{kind}/{id:key}/cancel", Identified, "run start remote")
	Terminate  = declare("_terminate", "POST", "workflows/{kind}/{id:key}/terminate", Identified, "run")
	Pause      = declare("_pause", "POST", "workflows/{kind}/{id:key}/pause", Identified, "run")
	Resume     = declare("_resume", "POST", "workflows/{kind}/{id:key}/resume", Identified, "run deployment")
	Accept     = declare("_accept", "POST", "workflows/{kind}/{id:key}/accept", Identified, "run")
	SetEdition = declare("_set_edition", "POST", "workflows/{kind}/{id:key}/set-edition", Unidentified, "to dry_run")
	Resolve    = declare("resolve", "POST", "promises/{id:promise}/resolve", Identified, "")
	Reject     = declare("reject", "POST", "promises/{id:promise}/reject", Identified, "")
)

// Schedules.
var (
	ListSchedules     = declare("schedules", "GET", "schedules", Reads, "name limit after")
	DescribeSchedule  = declare("schedule", "GET", "schedules/{workflow:kind}/{id}", Reads, "")
	PutSchedule       = declare("schedule.put", "PUT", "schedules/{workflow:kind}/{id}", Identified, "")
	DeleteSchedule    = declare("schedule.delete", "DELETE", "schedules/{workflow:kind}/{id}", Identified, "")
	RunSchedule       = declare("schedule.run", "POST", "schedules/{workflow:kind}/{id}/run", Identified, "")
	RunScheduleIfIdle = declare("schedule.run-if-idle", "POST", "schedules/{workflow:kind}/{id}/run-if-idle", Identified, "")
	PauseSchedule     = declare("schedule.pause", "POST", "schedules/{workflow:kind}/{id}/pause", Identified, "")
	ResumeSchedule    = declare("schedule.resume", "POST", "schedules/{workflow:kind}/{id}/resume", Identified, "")
	DropTimes         = declare("schedule.drop", "POST", "schedules/{workflow:kind}/{id}/drop", Identified, "")
	Backfill          = declare("schedule.backfill", "POST", "schedules/{workflow:kind}/{id}/backfill", Identified, "from until dry_run")
)

// Lists across partitions, and repairs of their entries.
var (
	Overview        = declare("overview", "GET", "overview", Reads, "")
	Kinds           = declare("kinds", "GET", "kinds", Reads, "")
	FindRuns        = declare("runs", "GET", "workflows", Reads, runFilters+" prefix order limit after")
	ListTimers      = declare("timers", "GET", "timers", Reads, "type kind key limit after")
	Inventory       = declare("inventory", "GET", "inventory", Reads, "partition after")
	SQLTables       = declare("tables", "GET", "query", Reads, "")
	SQL             = declare("sql", "POST", "query", Reads, "")
	ListParked      = declare("parked", "GET", "parked", Reads, stuckFilters+" order limit after")
	ResumeParked    = declare("resume", "POST", "parked/{kind}/{key}/resume", Unidentified, "")
	SkipInput       = declare("skip", "POST", "parked/{kind}/{key}/skip", Identified, "parked_since")
	ListDeadLetters = declare("deadLetters", "GET", "dead-letters", Reads, stuckFilters+" order limit after")
	Discard         = declare("discard", "DELETE", "dead-letters/{id}", Unidentified, "")
	Redeliver       = declare("redeliver", "POST", "dead-letters/{id}/redeliver", Unidentified, "")
	ListLocks       = declare("locks", "GET", "locks", Reads, "limit after")
	ReleaseLock     = declare("release", "POST", "locks/{kind}/{key}/release", Unidentified, "workflow id run")
	ListWaiting     = declare("waiting", "GET", "waiting", Reads, waitingFilters+" order limit after")
	EndItem         = declare("endItem", "POST", "waiting/{kind}/{key}/{item}/end", Unidentified, "")
)

// Actions on all entries of a list; see [Bulk].
var (
	_         = declare("bulk.workflows.pause", "POST", "bulk/workflows/pause", Unidentified, bulkOptions+runFilters)
	_         = declare("bulk.workflows.resume", "POST", "bulk/workflows/resume", Unidentified, bulkOptions+runFilters+" deployment")
	_         = declare("bulk.workflows.cancel", "POST", "bulk/workflows/cancel", Unidentified, bulkOptions+runFilters)
	_         = declare("bulk.workflows.terminate", "POST", "bulk/workflows/terminate", Unidentified, bulkOptions+runFilters)
	_         = declare("bulk.workflows.restart", "POST", "bulk/workflows/restart", Unidentified, bulkOptions+runFilters+" "+restartOptions)
	_         = declare("bulk.workflows.accept", "POST", "bulk/workflows/accept", Unidentified, bulkOptions+runFilters)
	_         = declare("bulk.workflows.set-edition", "POST", "bulk/workflows/set-edition", Unidentified, bulkOptions+runFilters+" to")
	_         = declare("bulk.workflows.retry", "POST", "bulk/workflows/retry", Unidentified, bulkOptions+runFilters)
	EraseRuns = declare("bulk.workflows.erase", "POST", "bulk/workflows/erase", Identified, bulkOptions+runFilters+" children")
	_         = declare("bulk.dead-letters.redeliver", "POST", "bulk/dead-letters/redeliver", Unidentified, bulkOptions+stuckFilters)
	_         = declare("bulk.dead-letters.discard", "POST", "bulk/dead-letters/discard", Unidentified, bulkOptions+stuckFilters)
	_         = declare("bulk.parked.resume", "POST", "bulk/parked/resume", Unidentified, bulkOptions+stuckFilters)
	_         = declare("bulk.waiting.end", "POST", "bulk/waiting/end", Unidentified, bulkOptions+waitingFilters)
)

// Queues. Limits are those of a queue in total, the default ones of its keys, or those of one key.
var (
	ListQueues       = declare("queues", "GET", "queues", Reads, "")
	DescribeQueue    = declare("queue", "GET", "queues/{name}", Reads, "")
	SetQueue         = declare("setQueue", "PATCH", "queues/{name}", Identified, "")
	ResetQueue       = declare("resetQueue", "DELETE", "queues/{name}", Identified, "")
	ListQueueKeys    = declare("queueKeys", "GET", "queues/{name}/keys", Reads, "limit")
	SetQueueKeys     = declare("setQueueKeys", "PATCH", "queues/{name}/keys", Identified, "")
	ResetQueueKeys   = declare("resetQueueKeys", "DELETE", "queues/{name}/keys", Identified, "")
	DescribeQueueKey = declare("queueKey", "GET", "queues/{name}/keys/{key}", Reads, "")
	SetQueueKey      = declare("setQueueKey", "PATCH", "queues/{name}/keys/{key}", Identified, "")
	ResetQueueKey    = declare("resetQueueKey", "DELETE", "queues/{name}/keys/{key}", Identified, "")
	ListPermits      = declare("permits", "GET", "queues/{name}/permits", Reads, "key limit after")
	PauseQueue       = declare("pauseQueue", "POST", "queues/{name}/pause", Identified, "")
	ResumeQueue      = declare("resumeQueue", "POST", "queues/{name}/resume", Identified, "")
	RemoveQueue      = declare("removeQueue", "POST", "queues/{name}/remove", Identified, "")
	RevokePermit     = declare("revokePermit", "POST", "queues/{name}/revoke", Identified, "permit")
)

// Topics.
var (
	ListTopics         = declare("topics", "GET", "topics", Reads, "after limit")
	DescribeTopic      = declare("topic", "GET", "topics/{topic}", Reads, "")
	Publish            = declare("publish", "POST", "topics/{topic}", Identified, "")
	DeleteTopic        = declare("deleteTopic", "DELETE", "topics/{topic}", Identified, "")
	ReadEvents         = declare("topicEvents", "GET", "topics/{topic}/events", Reads, "from before subject limit")
	EraseEvents        = declare("eraseEvents", "DELETE", "topics/{topic}/events", Identified, "subject")
	SetTopic           = declare("setTopic", "PUT", "topics/{topic}/settings", Identified, "")
	Subscribe          = declare("subscribe", "PUT", "topics/{topic}/subscriptions/{name}", Identified, "from")
	Unsubscribe        = declare("unsubscribe", "DELETE", "topics/{topic}/subscriptions/{name}", Identified, "")
	SkipInSubscription = declare("skipInSubscription", "POST", "topics/{topic}/subscriptions/{name}/skip", Identified, "event")
)

// Feeds and their endpoints.
var (
	ListFeeds      = declare("feeds", "GET", "feeds", Reads, "")
	ListFeedKeys   = declare("feedKeys", "GET", "feeds/{feed}", Reads, "after limit state")
	AppendFeed     = declare("appendFeed", "POST", "feeds/{feed}/{key}", Identified, "")
	WriteStream    = declare("writeStream", "POST", "feeds/{feed}/{key}/parts", SelfIdentified, "")
	ReadFeed       = declare("readFeed", "GET", "feeds/{feed}/{key}", Reads, "after before limit wait")
	DeleteFeed     = declare("deleteFeed", "DELETE", "feeds/{feed}/{key}", Identified, "")
	ListEndpoints  = declare("endpoints", "GET", "feeds/{feed}/{key}/endpoints", Reads, "")
	SetEndpoint    = declare("setEndpoint", "PUT", "feeds/{feed}/{key}/endpoints/{name}", Identified, "")
	RemoveEndpoint = declare("removeEndpoint", "DELETE", "feeds/{feed}/{key}/endpoints/{name}", Identified, "")
	ReplayEndpoint = declare("replayEndpoint", "POST", "feeds/{feed}/{key}/endpoints/{name}/replay", Identified, "")
	SkipInEndpoint = declare("skipInEndpoint", "POST", "feeds/{feed}/{key}/endpoints/{name}/skip", Identified, "after")
	PauseEndpoint  = declare("pauseEndpoint", "POST", "feeds/{feed}/{key}/endpoints/{name}/pause", Identified, "")
	ResumeEndpoint = declare("resumeEndpoint", "POST", "feeds/{feed}/{key}/endpoints/{name}/resume", Identified, "")
)

// Views.
var (
	ListViews          = declare("views", "GET", "views", Reads, "")
	DescribeView       = declare("view", "GET", "views/{view}", Reads, "groups after limit")
	SetView            = declare("setView", "PUT", "views/{view}", Unidentified, "")
	DeleteView         = declare("deleteView", "DELETE", "views/{view}", Unidentified, "")
	RebuildView        = declare("rebuildView", "POST", "views/{view}/rebuild", Unidentified, "")
	Find               = declare("findInView", "GET", "views/{view}/{group:key}", Reads, searchOptions)
	FindInGroupRebuild = declare("findInGroupRebuild", "GET", "views/{view}/rebuild", Reads, searchOptions) // Find in a group with this name
)

// Sources, sinks and webhooks.
var (
	ListSourceLetters = declare("sourceLetters", "GET", "sources/{name}/letters", Reads, "after")
	DiscardLetter     = declare("discardLetter", "DELETE", "sources/{name}/letters/{id}", Unidentified, "")
	RedeliverLetter   = declare("redeliverLetter", "POST", "sources/{name}/letters/{id}/redeliver", Unidentified, "")
	DiscardLetters    = declare("discardLetters", "POST", "sources/{name}/discard", Unidentified, "last")
	RedeliverLetters  = declare("redeliverLetters", "POST", "sources/{name}/redeliver", Unidentified, "last")
	SkipInSink        = declare("skipInSink", "POST", "sinks/{name}/skip", Unidentified, "event problem")
	DeliverWebhook    = declare("deliverWebhook", "POST", "hooks/{name}", Unidentified, "")

	Sources = declareSteering("source", "Source")
	Sinks   = declareSteering("sink", "Sink")
)

// Steering has the operations that sources and sinks both have.
type Steering struct {
	List, Describe, Set, Delete, Pause, Resume, Seek *Row
}

func declareSteering(word, title string) Steering {
	all, one := word+"s", word+"s/{name}"
	return Steering{
		List:     declare(all, "GET", all, Reads, ""),
		Describe: declare(word, "GET", one, Reads, ""),
		Set:      declare("set"+title, "PUT", one, Unidentified, ""),
		Delete:   declare("delete"+title, "DELETE", one, Unidentified, "force"),
		Pause:    declare("pause"+title, "POST", one+"/pause", Unidentified, ""),
		Resume:   declare("resume"+title, "POST", one+"/resume", Unidentified, ""),
		Seek:     declare("seek"+title, "POST", one+"/seek", Unidentified, ""),
	}
}

// Clusters and replicas.
var (
	DescribeCluster = declare("cluster", "GET", "cluster", Reads, "")
	ClaimFiles      = declare("claimFiles", "POST", "cluster/files/claim", Unidentified, "")
	CheckFiles      = declare("checkFiles", "GET", "cluster/files/check", Reads, "full")
	RepairFiles     = declare("repairFiles", "POST", "cluster/files/repair", Unidentified, "full")
	MoveGroup       = declare("move", "POST", "cluster/groups/{group}/move", Unidentified, "node")
	UnpinGroup      = declare("unpin", "POST", "cluster/groups/{group}/unpin", Unidentified, "")
	DrainNode       = declare("drain", "POST", "cluster/nodes/{node}/drain", Unidentified, "")
	UndrainNode     = declare("undrain", "POST", "cluster/nodes/{node}/undrain", Unidentified, "")
	ListReplicas    = declare("replicas", "GET", "replicas", Reads, "")
	AddReplica      = declare("addReplica", "POST", "replicas/{replica}/add", Unidentified, "address")
	RemoveReplica   = declare("removeReplica", "POST", "replicas/{replica}/remove", Unidentified, "")
)

// Backups, restored data and compactions.
var (
	ListBackups      = declare("backups", "GET", "backups", Reads, "")
	RegisterBackup   = declare("registerBackup", "PUT", "backups/{target}", Unidentified, "last until timeline")
	ForgetBackup     = declare("forgetBackup", "DELETE", "backups/{target}", Unidentified, "")
	BackupStatus     = declare("backupStatus", "GET", "backups/{target}/status", Reads, "last until timeline")
	BackupLog        = declare("backupLog", "GET", "backups/{target}/log", Reads, "from reader timeline")
	BackupCheckpoint = declare("backupCheckpoint", "GET", "backups/{target}/checkpoint", Reads, "partition reader timeline")
	BackupHold       = declare("backupHold", "PUT", "backups/{target}/hold", Unidentified, "reader timeline")
	BackupRelease    = declare("backupRelease", "DELETE", "backups/{target}/hold", Unidentified, "reader timeline")
	BackupFile       = declare("backupFile", "GET", "backups/{target}/file", Reads, "number reader timeline")
	Activate         = declare("activate", "POST", "activate", Unidentified, "")
	Compact          = declare("compact", "POST", "compact", Unidentified, "resume")
	CompactionStatus = declare("compactionStatus", "GET", "compact", Reads, "")
)

// The process, its callers and its workers.
var (
	Health          = declare("health", "GET", "/healthz", Reads, "")
	Ready           = declare("ready", "GET", "/readyz", Reads, "")
	Metrics         = declare("metrics", "GET", "/metrics", Reads, "")
	OpenAPI         = declare("openapi", "GET", "/openapi.json", Reads, "")
	WhoAmI          = declare("whoami", "GET", "whoami", Reads, "")
	ListPools       = declare("pools", "GET", "pools", Reads, "")
	Demand          = declare("demand", "GET", "demand", Reads, "after wait")
	GetSession      = declare("", "GET", "session", Unidentified, "")
	GetSessionPart  = declare("", "GET", "session/{part}", Unidentified, "")
	PostSession     = declare("", "POST", "session", Unidentified, "")
	PostSessionPart = declare("", "POST", "session/{part}", Unidentified, "")
)

// Deployments of services. The front end for services answers these, in the form of Restate's admin API.
var (
	ListDeployments    = declare("", "GET", DeploymentsPath, Reads, "")
	RegisterDeployment = declare("", "POST", DeploymentsPath, Unidentified, "")
	RemoveDeployment   = declare("", "DELETE", DeploymentsPath+"/{id}", Unidentified, "force")
)

// DeploymentsPath begins the paths of the deployments. Their errors lack the object around the code and the message.
const DeploymentsPath = "/deployments"
