package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	principal     = "conformance"
	forbiddenRole = "forbidden" // the master's ACLs let nobody reserve for it, or subscribe with it
	mountDiskSize = 1000
)

// reserver is a framework that reserves resources. It is suppressed except while it waits for an offer, so each offer
// has all free resources.
type reserver struct {
	*Framework
	workDir, mountRoot string
	roles              []string // that nextOffer revives; all if empty
}

func reserverInfo(t *T, role string) J {
	info := frameworkInfo(t)
	info["principal"], info["roles"] = principal, []any{role}
	return info
}

func newReserver(t *T) *reserver {
	x := &reserver{}
	for _, r := range list(t.agentEntry(), "total_resources") {
		if root := str(r, "disk", "source", "mount", "root"); root != "" {
			x.mountRoot = root
		}
	}
	if x.mountRoot == "" {
		t.Skipf("needs an agent with a mount disk")
	}
	for _, f := range list(t.Operator(t.Agent, J{"type": "GET_FLAGS"}), "get_flags", "flags") {
		if str(f, "name") == "work_dir" {
			x.workDir = str(f, "value")
		}
	}
	t.norm.Literal(x.mountRoot, "<mount>")
	t.norm.Literal(x.workDir, "<work-dir>")
	x.Framework = SubscribeAs(t, reserverInfo(t, "perigee"))
	return x
}

// reserved returns a scalar that is reserved with two labels, the first of which has the given value.
func reserved(name string, amount float64, label string) J {
	r := scalar(name, amount)
	r["reservations"] = []any{J{"type": "DYNAMIC", "role": "perigee", "principal": principal,
		"labels": J{"labels": []any{J{"key": "owner", "value": label}, J{"key": "cluster", "value": "c"}}}}}
	return r
}

func reservationOf(r J) J { return list(r, "reservations")[0].(J) }

func (x *reserver) mountDisk(size float64) J {
	r := reserved("disk", size, "m")
	r["disk"] = J{"source": J{"type": "MOUNT", "mount": J{"root": x.mountRoot}}}
	return r
}

// persistent returns a volume on a disk. Its ID is also its path in containers.
func persistent(disk J, id string) J {
	info := J{"persistence": J{"id": id, "principal": principal}, "volume": J{"container_path": id, "mode": "RW"}}
	maps.Copy(info, sub(disk, "disk"))
	volume := maps.Clone(disk)
	volume["disk"] = info
	return volume
}

func operation(typ string, body J) J { return J{"type": typ, strings.ToLower(typ): body} }
func reserve(resources ...J) J       { return operation("RESERVE", J{"resources": resources}) }
func unreserve(resources ...J) J     { return operation("UNRESERVE", J{"resources": resources}) }
func create(volumes ...J) J          { return operation("CREATE", J{"volumes": volumes}) }
func destroy(volumes ...J) J         { return operation("DESTROY", J{"volumes": volumes}) }
func grow(volume, addition J) J {
	return operation("GROW_VOLUME", J{"volume": volume, "addition": addition})
}

func (x *reserver) nextOffer() J {
	x.Send("REVIVE", J{"roles": append([]string{}, x.roles...)})
	e := x.TakeIf("OFFERS", eventTimeout, func(b J) bool {
		return !x.isRescinded(str(list(b, "offers", "offers")[0], "id", "value"))
	})
	x.Send("SUPPRESS", nil)
	return list(e.Body, "offers", "offers")[0].(J)
}

func acceptWith(offer J, operations ...J) J {
	return J{"offer_ids": []any{offer["id"]}, "operations": operations, "filters": J{"refuse_seconds": 0}}
}

// peek returns the resources of the next offer, which it declines.
func (x *reserver) peek() []any {
	offer := x.nextOffer()
	x.Send("DECLINE", J{"offer_ids": []any{offer["id"]}, "filters": J{"refuse_seconds": 0}})
	return list(offer, "resources")
}

// apply sends operations in one ACCEPT, and prints how the next offer differs.
func (x *reserver) apply(label string, operations ...J) {
	offer := x.nextOffer()
	x.Send("ACCEPT", acceptWith(offer, operations...))
	before, after := describeResources(list(offer, "resources")), describeResources(x.peek())
	if slices.Equal(before, after) {
		x.t.Note("%s: no change", label)
		return
	}
	x.t.Note("%s:", label)
	for _, e := range diff(before, after) {
		if e.op != ' ' {
			x.t.Note("  %c %s", e.op, e.text)
		}
	}
}

// describeResources returns a sorted line for each scalar. Mesos's own order depends on past operations.
func describeResources(resources []any) (out []string) {
	for _, r := range resources {
		if sub(r, "scalar") != nil {
			out = append(out, describeResource(r))
		}
	}
	slices.Sort(out)
	return out
}

// describeResource names a reservation by its first label, or else by its type and role.
func describeResource(r any) string {
	line := str(r, "name")
	if sub(r, "scalar") != nil {
		line += " " + inline(newNormalizer().Value(sub(r, "scalar")["value"]))
	}
	for _, span := range list(r, "ranges", "range") {
		line += fmt.Sprintf(" %v-%v", sub(span)["begin"], sub(span)["end"])
	}
	if source := str(r, "disk", "source", "type"); source != "" {
		line += " " + source
	}
	for _, reservation := range list(r, "reservations") {
		if labels := list(reservation, "labels", "labels"); labels != nil {
			line += " for " + str(labels[0], "value")
		} else {
			line += " " + str(reservation, "type") + "(" + str(reservation, "role") + ")"
		}
	}
	if id := str(r, "disk", "persistence", "id"); id != "" {
		line += " volume " + id
	}
	return line
}

func (x *reserver) showResources(label string, resources []any) {
	x.t.Note("%s: %s", label, strings.Join(describeResources(resources), "; "))
}

func (x *reserver) showTotal() {
	x.showResources("total_resources", list(x.t.agentEntry(), "total_resources"))
}

// showVolume prints all fields of one of the resources.
func (x *reserver) showVolume(label string, resources []any, id string) {
	for _, r := range resources {
		if str(r, "disk", "persistence", "id") == id {
			x.t.ShowValue(label, r)
		}
	}
}

// start launches a task whose executor has the volumes, and first runs a script.
func (x *reserver) start(id, data, script string, volumes ...any) {
	e := x.t.executorInfo(id, modeTask)
	sub(e, "command")["value"] = script + "; " + str(e, "command", "value")
	add(e, "resources", volumes...)
	x.startExecutor(e, data)
}

func (x *reserver) startExecutor(e J, data string) {
	offer := x.nextOffer()
	task := x.t.executorTask(str(e, "executor_id", "value"), "", "", data)(offer)
	task["executor"] = e
	x.Send("ACCEPT", acceptWith(offer, operation("LAUNCH", J{"task_infos": []any{task}})))
}

func (x *reserver) stopExecutor(id string) {
	x.Send("SHUTDOWN", J{"executor_id": J{"value": id}, "agent_id": sub(x.t.agentEntry(), "agent_info", "id")})
	x.Take("FAILURE")
}

// runScript runs a script with the volumes, and prints its output.
func (x *reserver) runScript(id, script string, volumes ...any) {
	x.start(id, taskFinish, script, volumes...)
	x.Until(id, "TASK_FINISHED")
	x.t.Note("%s: %q", script, x.t.stdout(x.Framework, id))
	x.stopExecutor(id)
}

func (x *reserver) volumeDir(id string) string {
	return filepath.Join(x.workDir, "volumes", "roles", "perigee", id)
}

// awaitFiles waits until a directory has the given listing, since agents apply operations after the master.
func (x *reserver) awaitFiles(dir, listing string) {
	x.t.Eventually(dir+": "+listing, eventTimeout, func() bool {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return listing == "missing"
		}
		var names []string
		for _, e := range entries {
			names = append(names, e.Name())
		}
		return fmt.Sprint(names) == listing
	})
	x.t.Note("%s: %s", dir, listing)
}
