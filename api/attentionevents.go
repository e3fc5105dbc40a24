package api

var attentionEvents = kindTable{
	name: "attention",
	doc: "Problems that need attention. `reason` is that of the job's `attention`. Without a job, `object` is the " +
		"subject. Quarantines, repositories and deploy groups have separate events.",
	always:    "reason",
	sometimes: "job object task run deploy diagnosis",
	example:   EventData{Job: "shop/prod/db", Reason: string(AttentionTasksUnreachable)},
	types: []typeRow{
		{name: "raised", doc: "A problem has lasted for 15 seconds. There is one event for each job and reason.",
			always: "message", example: func(d *EventData) { d.Message = "1 task is unreachable" }},
		{name: "resolved", doc: "The problem has been absent for a minute, or its job is being removed."},
	},
}
