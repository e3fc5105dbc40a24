package model

import (
	"fmt"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
)

// ResourcesRecord is the key of an agent's reservations and volumes. As in Mesos, they are independent of its ID: an
// agent that starts with only this record registers as a new one, and keeps them.
const ResourcesRecord = "resources"

// LoseOperations makes an agent miss all operations on reservations and volumes until it next registers, as if its
// connection were about to break. The master shows their results until then.
func (m *Model) LoseOperations(name string) {
	if a := m.agentOf(name); a != nil {
		a.losesOperations = true
	}
}

// checkpointResources replaces the agent's reservations, and creates and destroys volumes accordingly.
func (a *agent) checkpointResources(reserved bag) {
	if a.losesOperations {
		return
	}
	for _, r := range a.reserved {
		if r.isVolume() && !reserved.hasVolume(r) {
			a.m.emit(DestroyVolume{a.spec.Name, bag{r}.proto()[0]})
		}
	}
	for _, r := range reserved {
		if r.isVolume() && !a.reserved.hasVolume(r) {
			a.m.emit(CreateVolume{a.spec.Name, bag{r}.proto()[0]})
		}
	}
	a.reserved = reserved
	if a.shouldStore(nil) {
		a.store(ResourcesRecord, encode(&mesos.AgentInfo{Resources: reserved.proto()}))
	}
}

// recoverResources fails if the agent's flags no longer have the resources that are reserved.
func (a *agent) recoverResources(record []byte) error {
	if record == nil {
		return nil
	}
	var stored mesos.AgentInfo
	if err := stored.Unmarshal(record); err != nil {
		return fmt.Errorf("Failed to read checkpointed resources: %w", err)
	}
	a.reserved = bagOf(stored.Resources, "")
	if own := bagOf(a.spec.Resources, ""); !own.contains(a.reserved.convert(resource.asConfigured)) {
		return fmt.Errorf("Checkpointed resources %v are incompatible with agent resources %v", a.reserved, own)
	}
	return nil
}

// hasReservations reports whether the agent knows all dynamic reservations and volumes among the resources.
func (a *agent) hasReservations(resources []mesos.Resource) bool {
	for i := range resources {
		if len(resources[i].Reservations) == 0 {
			continue
		}
		if !a.reserved.contains(bagOf(resources[i:i+1], "").checkpointed().allocatedTo("")) {
			return false
		}
	}
	return true
}

// Volumes returns the persistent volumes of the executor in a container.
func (m *Model) Volumes(agent, container string) []mesos.Resource {
	if a := m.agentOf(agent); a != nil && a.containers[container] != nil {
		return volumesOf(a.containers[container].info.Resources)
	}
	return nil
}

func volumesOf(lists ...[]mesos.Resource) (out []mesos.Resource) {
	for _, resources := range lists {
		for i := range resources {
			if resources[i].Disk.GetPersistence() != nil {
				out = append(out, resources[i])
			}
		}
	}
	return out
}
