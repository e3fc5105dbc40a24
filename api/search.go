package api

// SearchResults are the matches of a search, best first.
type SearchResults struct {
	Items []SearchResult `json:"items"` // the best matches
	// True when there are more matches than `items` has: search for more words.
	More bool `json:"more,omitempty"`
	// Why history was not searched for finished tasks and run groups; absent if it was, or if there is none.
	HistoryProblem string `json:"history_problem,omitempty"`
}

// Found is the kind of a search result.
type Found string

// The kinds of search results.
const (
	FoundJob    Found = "job"    // a job, by its name, owners, labels or builds
	FoundAgent  Found = "agent"  // an agent, by its host name or ID
	FoundTask   Found = "task"   // a task, by the beginning of its ID, one of its ports, or its instance
	FoundRun    Found = "run"    // a run, by its ID, group or requester
	FoundGroup  Found = "group"  // a run group that only history has, by its whole name
	FoundDeploy Found = "deploy" // a deploy, by its message, author, links, group, or the beginning of its digest
)

// SearchResult is one match.
type SearchResult struct {
	Kind   Found  `json:"kind"`             // kind of the result
	Title  string `json:"title"`            // name or ID, as commands take it
	Detail string `json:"detail,omitempty"` // short description
	State  string `json:"state,omitempty"`  // state of a task, run or deploy
	// Condition of a job; absent for other results.
	Health JobHealth `json:"health,omitempty"`
	// The field that matched best, with its value: "port: 31744".
	Matched string `json:"matched"`
	Path    string `json:"path"` // path of the API that returns it
}
