package record

// IntentRevision returns the revision of a job's intent, or 0 if j is nil. A job that nobody has submitted itself, like
// that of a workflow's task, has only its creation.
func (j *Job) IntentRevision() uint64 {
	if j.GetIntent() == nil {
		return uint64(j.GetCreatedAt())
	}
	return j.Intent.Revision
}

// Member returns the member for a job, or nil.
func (g *Group) Member(job string) *GroupMember {
	for _, m := range g.Members {
		if m.Job == job {
			return m
		}
	}
	return nil
}
