package api

// HeaderBacklogOmitted is how many past events match a stream's filter, but precede those that `last` has selected.
const HeaderBacklogOmitted = "X-Perigee-Backlog-Omitted"
