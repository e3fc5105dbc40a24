package api

// SourceCheckRequest selects the jobs whose images and artifacts are checked; by default all.
type SourceCheckRequest struct {
	Agents []string `json:"agents,omitempty"` // only jobs with tasks on these agents: host names, IDs or areas
	Where  []string `json:"where,omitempty"`  // or on the agents that meet all these conditions, such as rack=r1
}

// SourceReport is the result of checking images and artifacts. Each counts once for each login that reads it.
type SourceReport struct {
	Readable int         `json:"readable"`           // how many exist
	Gone     int         `json:"gone"`               // how many are definitely gone or refused
	Unknown  int         `json:"unknown"`            // how many got no definite response
	Pending  int         `json:"pending"`            // how many are still being checked
	Problems []Attention `json:"problems,omitempty"` // one for each of the first 100 affected jobs, with the remedy
	Omitted  int         `json:"omitted,omitempty"`  // how many more jobs are affected
	Warnings []string    `json:"warnings,omitempty"` // the problems and the unfinished checks, as lines for people
}
