package migrate

// ReportActiveSchedule asks for a decision on a schedule that the old scheduler still follows. remedy says how to end
// that.
func (j *Job) ReportActiveSchedule(remedy string) {
	j.AddNote(Decide, "active schedule", "**each run happens twice** while both schedulers have the job: before you "+
		"deploy, %s", remedy)
}

// ReportRepeats adds a note if the old scheduler never started a run's command twice. For a job without a schedule,
// whose command may be meant to run once, that is a decision.
func (j *Job) ReportRepeats(isScheduled bool) {
	if j.Spec.Retries > 0 {
		return
	}
	urgency := Decide
	if isScheduled {
		urgency = Changed
	}
	j.AddNote(urgency, "interrupted runs", "the job had no retries, but **a run starts again** after a drain, a "+
		"preemption or the loss of its agent: make the command safe to repeat. With `unreachable: {never: true}`, "+
		"it waits for an agent that may return")
}
