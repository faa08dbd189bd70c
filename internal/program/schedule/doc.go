// Package schedule starts runs of workflows, and invocations of services, by the clock.
//
// Each schedule is an entity of the hidden kind program.ScheduleKind, with a reminder for its next
// time. A schedule of the code has a turn at every start of a server, which copies its rule and
// policies into the state. A stored schedule has its input there, too, and no turn at a start. See
// docs/design/schedules.md#time-zones.
//
// Invariants:
//
//  1. The id of a run has its due time in UTC, without jitter. So a time runs once while its run is
//     retained, however often it is started.
//  2. Only another rule sets the times anew. Another policy or input moves none.
//  3. Only a request deletes a stored schedule. While the code cannot start its runs, its times
//     count as missed. A schedule of the code ends with its first turn after the code has dropped it.
//  4. Unless runs may overlap, the schedule calls each run, and starts no other before the reply. A run that
//     is restarted after its end replies again, and counts like one that was asked for.
//  5. Waiting times start oldest first, at most startsMax in a turn. A time that was asked for, or
//     one of several that are caught up, is never skipped or cancelled.
//  6. A schedule of the code without policies, backfills and newer cron syntax stores what it did
//     before msg.FormatQueues.
//  7. A time whose call a full queue has refused waits again. A run that has begun is never repeated.
//  8. The work of a turn is bounded, however many times are due. Only their number may be too low.
//  9. A pause holds all times that wait. Only a time that is asked for later starts before the resume.
//  10. A held schedule knows when it looks at the code again, and looks at it in each turn.
//  11. A run that is asked for only if the schedule is idle never waits behind another one. The same turn checks and adds it.
package schedule
