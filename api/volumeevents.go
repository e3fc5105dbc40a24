package api

func volumeEvent(name, doc, predicate string) typeRow {
	return typeRow{name: name, doc: doc, example: func(d *EventData) {
		d.Message = "volume data of instance 0 " + predicate
	}}
}

var volumeEvents = kindTable{
	name:    "volume",
	doc:     "Persistent volumes. `object` is the ID of the volume. The job may no longer exist.",
	always:  "job object agent host message",
	example: EventData{Job: "shop/prod/db", Object: "yqly-000007", Agent: exampleAgent, Host: "agent17.example.com"},
	types: []typeRow{
		volumeEvent("created", "Mesos has created the volume.", "has 50GiB"),
		volumeEvent("grown", "The volume has a new size.", "has 80GiB"),
		volumeEvent("stuck", "Its reservation cannot be made or changed for now, it was not safe to remove, "+
			"or its instance waits for a user's decision.",
			"needs 2 CPUs more on agent17.example.com, which lacks the capacity"),
		volumeEvent("orphaned", "No instance needs the volume. It is used again when its instance returns.",
			"is kept, but not used: the job was removed"),
		volumeEvent("abandoned", "The instance has given up the volume. Its data is kept.",
			"is kept, but will not be used again: abandoned by ann"),
		volumeEvent("reattached", "The instance has got an abandoned volume back, or a user has chosen the volume.",
			"is used again"),
		volumeEvent("lost", "Its agent no longer has the volume or its data. The instance waits for an operator.",
			"is lost: the agent on agent17.example.com no longer has it"),
		volumeEvent("found", "An agent has a volume that was lost, or that a restored backup lacks.",
			"is back on its agent"),
		volumeEvent("removed", "The volume and its reservation are gone, as a user requested.", "no longer exists"),
	},
}
