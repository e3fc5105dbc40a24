package core

import (
	"errors"
	"fmt"
	"maps"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// taskInput has the parameters that the items of a task share, checked once for a deploy of the job that they run.
type taskInput struct {
	class    *class
	binding           // without the item
	fromItem []string // names of the parameters whose value is the item
	given    []string // names of all parameters that the task sets
}

// startChild starts the child run for a workflow task's next item.
func (fs *workflows) startChild(w *run, s *workflowTask) error {
	key := w.workflow.graph.Spec.JobOf(s.name)
	j := fs.jobByKey[key]
	switch {
	case j == nil, j.rec.Removing && !s.node.IsTeardown(): // a removal waits for the runs that use the job
		return fmt.Errorf("there is no job %s any more", key)
	case j.kind() != api.KindBatch:
		return fmt.Errorf("%s is a %s job now, and a task runs only batch jobs", key, j.kind())
	}
	d := j.target()
	own := j.deploy(w.class().deploy.rec.TaskDeploys[s.name])
	if own != nil {
		d = own
	}
	values, err := fs.bindItem(w, s, d.class)
	if err != nil {
		return err
	}
	spec := d.class.spec
	rec := &record.Run{
		Id: instantID(fs.now/1000) + "-" + fs.nextID(), Parent: fs.newParent(w, s), Group: w.rec.Id,
		Given: s.input.given, Deploy: d.rec.Number, Pinned: own != nil,
		Priority: int32(spec.Priority), Retries: uint32(spec.Retries), RequestedBy: w.rec.RequestedBy,
	}
	if s.spec.Run != "" && s.spec.Retries != 0 {
		rec.Retries, rec.OwnRetries = uint32(s.spec.Retries), true
	}
	if s.spec.Run != "" && s.spec.Priority != 0 {
		rec.Priority, rec.OwnPriority = int32(s.spec.Priority), true
	}
	s.active++
	s.seek(s.started + 1)
	if s.started == s.items.Len() {
		s.input = nil
	}
	fs.runs.joinGroup(j, NewRun{Group: rec.Group})
	r := fs.runs.newRun(j, rec, values, runActive, "")
	r.parent = w
	s.runs = append(s.runs, r)
	return nil
}

// bindItem returns the parameters of a task's next item. Except for the first item and invalid ones, the cost is
// proportional to the item's size.
func (fs *workflows) bindItem(w *run, s *workflowTask, cl *class) (binding, error) {
	item := s.items.At(s.started)
	b, ok := s.input.bind(cl, item)
	if !ok {
		var err error
		s.input, err = fs.newTaskInput(w, s, cl, item)
		if err != nil {
			return binding{}, err
		}
		if b, ok = s.input.bind(cl, item); !ok {
			return binding{}, errors.New("its item is not a valid parameter")
		}
	}
	fs.charge(len(s.input.fromItem) * len(item) / checkedPerUnit)
	if err := checkItemsInput(b.size()-len(item), s.items.Len()); err != nil {
		return binding{}, err
	}
	return b, cl.checkInput(b.size(), nil, nil)
}

// bind returns the parameters of an item, and whether they are valid for a class. in may be nil.
func (in *taskInput) bind(cl *class, item string) (b binding, ok bool) {
	if in == nil || in.class != cl {
		return binding{}, false
	}
	if b = in.binding; len(in.fromItem) > 0 {
		b.own = make(map[string]string, len(in.own)+len(in.fromItem))
		maps.Copy(b.own, in.own)
	}
	for _, name := range in.fromItem {
		b.own[name], ok = cl.parameters().check(name, item)
		if !ok {
			return binding{}, false
		}
	}
	return b, true
}

// newTaskInput checks all parameters of a task, with one of its items.
func (fs *workflows) newTaskInput(w *run, s *workflowTask, cl *class, item string) (*taskInput, error) {
	given, fromItem, err := w.workflow.sources.For(s.node).TaskParameters(s.spec)
	if err != nil {
		fs.charge(api.MaxItems / visitsPerUnit) // it may have measured the values of all items
		return nil, err
	}
	for _, name := range fromItem {
		given[name] = item
	}
	b, problems := cl.bindChild(&fs.ledger, given)
	if len(problems) > 0 {
		p := problems[0]
		return nil, fmt.Errorf("%s cannot run with these parameters: %s %s", cl.job.rec.Key, p.Location, p.Message)
	}
	for _, name := range fromItem {
		delete(b.own, name)
	}
	if sizeOf(b.own) >= minSharedSize { // smaller ones leave the defaults to be shared with other tasks
		b = binding{common: newParameterSet(b.all())}
	}
	return &taskInput{class: cl, binding: b, fromItem: fromItem, given: namesOf(given)}, nil
}
