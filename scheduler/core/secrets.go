package core

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// SetSecret makes a new version of a stored secret. Core gets the values only encrypted.
type SetSecret struct {
	Name string // team/name, or team/stage/name
	// After is the newest version at the time of encryption. The values are encrypted for the next one.
	After uint32
	Set   map[string]*record.Sealed // by field
	Unset []string                  // fields to leave out
	Only  bool                      // leave out all fields that are not set
	Force bool                      // even if a job uses a field that is left out
	// Restores is the earlier version whose values the new one has, or 0 if it is no rollback.
	Restores uint32
}

func (SetSecret) cost() int                       { return 1 }
func (op SetSecret) subject(rq *requests) subject { return teamSubject(op.Name, rq.secrets.fields) }

func (op SetSecret) apply(rq *requests) (Result, *Error) { return rq.secrets.set(op, rq.actor) }

// RemoveSecret removes a stored secret with all its versions.
type RemoveSecret struct {
	Name  string
	Force bool // even if a job uses it
}

func (RemoveSecret) cost() int                       { return 1 }
func (op RemoveSecret) subject(rq *requests) subject { return teamSubject(op.Name, rq.secrets.fields) }

func (op RemoveSecret) apply(rq *requests) (Result, *Error) { return rq.secrets.remove(op) }

// ResealSecrets replaces encrypted values by the same values, encrypted with another key.
type ResealSecrets struct {
	Sealed map[string]*record.Sealed // by key in the journal
}

func (ResealSecrets) cost() int                 { return unknownCost }
func (ResealSecrets) subject(*requests) subject { return subject{} }

func (op ResealSecrets) apply(rq *requests) (Result, *Error) {
	result, err := rq.secrets.reseal(op)
	rq.note("resealed", result.Count)
	return result, err
}

// ReadSecrets records that a task gets stored secrets, a login for Vault, or its first identity tokens. It comes from
// the task's executor.
type ReadSecrets struct {
	Task      string
	From      string            // address of the executor
	Versions  map[string]uint32 // by the names of the secrets
	Vault     []string          // paths that it reads in Vault
	Audiences []string          // of its identity tokens
	APIURL    string            // its PERIGEE_API; "" if it gets none
}

func (ReadSecrets) cost() int { return 1 }

func (op ReadSecrets) subject(rq *requests) subject {
	return subject{quarantine: rq.quarantined.tasks[op.Task].quarantine()}
}

func (op ReadSecrets) apply(rq *requests) (Result, *Error) { return rq.secrets.recordRead(op) }

// Limits on stored secrets.
const (
	// MaxSecrets is how many secrets a team may have, and MaxSecretFields how many fields one may.
	MaxSecrets      = 1000
	MaxSecretFields = 100
	versionsKept    = 10 // of a secret, besides the versions that deploys use
)

func (sc *secrets) find(name string) *record.Secret { return sc.findSecret(name) }

// set makes a new version of a secret.
func (sc *secrets) set(op SetSecret, actor string) (Result, *Error) {
	old := sc.find(op.Name)
	if old.GetLast() != op.After {
		return Result{}, &Error{
			Kind:   Stale,
			Detail: fmt.Sprintf("somebody else has changed the secret %s at the same time: try again", op.Name),
		}
	}
	created := len(old.GetVersions()) == 0
	if stored, _ := sc.countForTeam(op.Name); created && stored >= MaxSecrets {
		return Result{}, conflict("the team already has %d secrets, which is the limit: remove unused ones", MaxSecrets)
	}
	next := &record.Secret{Name: op.Name, Last: op.After + 1}
	fields, err := op.fields(old)
	if err != nil {
		return Result{}, err
	}
	next.Versions = append(slices.Clone(old.GetVersions()),
		&record.SecretVersion{Number: next.Last, At: sc.now, By: actor, Fields: fields, Restores: op.Restores})
	if reason := sc.brokenUse(next); reason != "" && !op.Force {
		return Result{}, conflict(
			"%s, which this version of %s would not have: set it, too, or repeat this with force (--force)",
			reason, op.Name)
	}
	for field, sealed := range op.Set {
		sc.put(record.SealedKey(op.Name, field, next.Last), sealed)
	}
	sc.store(old, sc.pruneVersions(next))
	typ := "secret.changed"
	if created {
		typ = "secret.created"
	}
	message := fmt.Sprintf("version %d", next.Last)
	if op.Restores != 0 {
		message += fmt.Sprintf(", with the values of version %d", op.Restores)
	}
	sc.emit(&record.Event{Type: typ, Object: op.Name, Message: message})
	return Result{Changed: true, Created: created, Count: int(next.Last)}, nil
}

// fields returns the fields of the new version.
func (op *SetSecret) fields(old *record.Secret) ([]*record.SecretField, *Error) {
	all := map[string]*record.SecretField{}
	if n := len(old.GetVersions()); n > 0 && !op.Only {
		for _, f := range old.Versions[n-1].Fields {
			all[f.Name] = f
		}
	}
	for _, name := range op.Unset {
		if all[name] == nil {
			return nil, &Error{Kind: NotFound, Detail: fmt.Sprintf("the secret %s has no field %s", op.Name, name)}
		}
		delete(all, name)
	}
	for name := range op.Set {
		all[name] = &record.SecretField{Name: name, Set: op.After + 1}
	}
	switch {
	case len(all) == 0:
		return nil, conflict("%s would have no fields: `perigee secret remove %s` removes it", op.Name, op.Name)
	case len(all) > MaxSecretFields:
		return nil, conflict("%s would have %d fields: at most %d are allowed", op.Name, len(all), MaxSecretFields)
	}
	fields := make([]*record.SecretField, 0, len(all))
	for _, name := range slices.Sorted(maps.Keys(all)) {
		fields = append(fields, all[name])
	}
	return fields, nil
}

// countForTeam returns how many secrets the team of a secret has, and how many it has removed.
func (sc *secrets) countForTeam(name string) (stored, removed int) {
	team, _, _ := strings.Cut(name, "/")
	for other, rec := range sc.secretByName {
		switch {
		case !strings.HasPrefix(other, team+"/"):
		case len(rec.Versions) > 0:
			stored++
		default:
			removed++
		}
	}
	return stored, removed
}

// usersOf returns the jobs that may use a secret, sorted by key.
func (sc *secrets) usersOf(secret string) (all []*job) {
	parts := strings.Split(secret, "/")
	mayUse := func(d *deploy) bool { return len(d.class.spec.Secrets) > 0 || path.Base(secret) == LoginsSecret }
	for _, key := range slices.Sorted(maps.Keys(sc.jobByKey)) {
		j := sc.jobByKey[key]
		isInScope := j.team == parts[0] && (len(parts) == 2 || j.stage == parts[1])
		if isInScope && !j.rec.Removing && slices.ContainsFunc(sc.deploysInUse(j), mayUse) {
			all = append(all, j)
		}
	}
	return all
}

// deploysInUse returns the current deploy, and then the others that may still start tasks, as in a rollback.
func (sc *secrets) deploysInUse(j *job) []*deploy {
	all := []*deploy{j.target()}
	groupFallback := sc.groupFallback(j)
	for _, d := range j.deploys {
		isInUse := d == groupFallback || j.usesDeploy(d.rec.Number) || j.isUsedByWorkflow(d.rec.Number)
		if isInUse && d != j.target() {
			all = append(all, d)
		}
	}
	return all
}

// isUsedByWorkflow is like neededByWorkflow, but leaves out the deploys that the workflow only keeps.
func (j *job) isUsedByWorkflow(number uint32) bool {
	return j.workflow != nil && slices.ContainsFunc(j.workflow.deploys, func(d *deploy) bool {
		return d.rec.TaskDeploys[j.taskName()] == number && j.workflow.usesDeploy(d.rec.Number)
	})
}

// brokenUse describes the first job that would lose a value if a secret became next, "" if none would.
func (sc *secrets) brokenUse(next *record.Secret) string {
	changed := SecretFinder(func(name string) *record.Secret {
		if name == next.Name {
			return next
		}
		return sc.find(name)
	})
	for _, j := range sc.usersOf(next.Name) {
		for _, d := range sc.deploysInUse(j) {
			switch field := SecretFinder(sc.find).lostField(changed, d.class.spec); {
			case field == "":
			case d == j.target():
				return fmt.Sprintf("%s uses the field %s", j.rec.Key, field)
			default:
				return fmt.Sprintf("deploy %d of %s still uses the field %s", d.rec.Number, j.rec.Key, field)
			}
		}
	}
	return ""
}

// lostField returns the first field that a spec gets from find but not from changed, or "".
func (find SecretFinder) lostField(changed SecretFinder, spec *api.Spec) string {
	uses, left := find.ResolveAll(spec, nil), changed.ResolveAll(spec, nil)
	for _, name := range slices.Sorted(maps.Keys(uses)) {
		if _, ok := left[name]; !ok {
			return uses[name].Field
		}
	}
	return ""
}

// pruneVersions removes the old versions of a secret that no deploy uses, and returns rec.
func (sc *secrets) pruneVersions(rec *record.Secret) *record.Secret {
	if len(rec.Versions) <= versionsKept {
		return rec
	}
	used := map[uint32]bool{}
	for _, j := range sc.usersOf(rec.Name) {
		used[sc.rotationOf(j).BeforeRotation().GetSecrets()[rec.Name]] = true
		for _, r := range j.rejections() {
			if r.KeptName == rec.Name {
				used[r.KeptVersion] = true
			}
		}
		for _, d := range j.deploys {
			if d.class.tasks > 0 || d == j.latest() || j.refersTo(d.rec.Number) {
				used[d.rec.Secrets[rec.Name]] = true
			}
		}
	}
	newest := rec.Versions[len(rec.Versions)-versionsKept:]
	rec.Versions = slices.DeleteFunc(rec.Versions, func(v *record.SecretVersion) bool {
		return v.Number < newest[0].Number && !used[v.Number]
	})
	return rec
}

// store writes a secret, and deletes the values that its versions no longer have.
func (sc *secrets) store(old, next *record.Secret) {
	kept := sealedKeys(next)
	for _, key := range slices.Sorted(maps.Keys(sealedKeys(old))) {
		if !kept[key] {
			sc.delete(key)
		}
	}
	sc.secretByName[next.Name] = next
	sc.put(record.SecretKey(next.Name), next)
	for _, j := range sc.usersOf(next.Name) {
		sc.touch(j)
	}
}

// sealedKeys returns the keys of all values of a secret.
func sealedKeys(rec *record.Secret) map[string]bool {
	keys := map[string]bool{}
	for _, v := range rec.GetVersions() {
		for _, f := range v.Fields {
			keys[record.SealedKey(rec.Name, f.Name, f.Set)] = true
		}
	}
	return keys
}

// remove deletes all versions of a secret. Its last number stays, so that no number stands for two values. A team keeps
// at most MaxSecrets such numbers, besides those of secrets that jobs use.
func (sc *secrets) remove(op RemoveSecret) (Result, *Error) {
	old := sc.find(op.Name)
	if len(old.GetVersions()) == 0 {
		return Result{}, &Error{Kind: NotFound, Detail: fmt.Sprintf("there is no secret %s", op.Name)}
	}
	next := &record.Secret{Name: op.Name, Last: old.Last}
	reason := sc.brokenUse(next)
	if reason != "" && !op.Force {
		return Result{}, conflict("%s of the secret %s: first deploy that job without the secret, "+
			"or repeat this with force (--force)",
			reason, op.Name)
	}
	sc.store(old, next)
	if _, removed := sc.countForTeam(op.Name); reason == "" && removed > MaxSecrets {
		delete(sc.secretByName, op.Name)
		sc.delete(record.SecretKey(op.Name))
	}
	sc.emit(&record.Event{Type: "secret.removed", Object: op.Name})
	return Result{Changed: true}, nil
}

// reseal replaces encrypted values. It does not recreate values that were deleted meanwhile.
func (sc *secrets) reseal(op ResealSecrets) (Result, *Error) {
	var result Result
	for _, name := range slices.Sorted(maps.Keys(sc.secretByName)) {
		for _, key := range slices.Sorted(maps.Keys(sealedKeys(sc.secretByName[name]))) {
			if sealed := op.Sealed[key]; sealed != nil {
				sc.put(key, sealed)
				result.Count++
			}
		}
	}
	for _, k := range sc.signingKeys.GetKeys() {
		if key := record.SealedSigningKey(k.Id); k.RetiredAt == 0 && op.Sealed[key] != nil {
			sc.put(key, op.Sealed[key])
			result.Count++
		}
	}
	result.Changed = result.Count > 0
	return result, nil
}

// recordRead records which secrets a live task gets.
func (sc *secrets) recordRead(op ReadSecrets) (Result, *Error) {
	t := sc.taskByID[op.Task]
	if t == nil || !t.live() {
		return Result{}, conflict("task %s has ended, so it gets no secrets", op.Task)
	}
	texts, after := make([]string, 0, len(op.Versions)+len(op.Vault)), map[string]any{}
	for _, name := range slices.Sorted(maps.Keys(op.Versions)) {
		texts, after[name] = append(texts, fmt.Sprintf("%s version %d", name, op.Versions[name])), op.Versions[name]
	}
	for _, path := range op.Vault {
		texts, after["vault:"+path] = append(texts, "vault:"+path), "login"
	}
	for _, audience := range op.Audiences {
		texts, after["identity:"+audience] = append(texts, "identity:"+audience), "token"
	}
	if op.APIURL != "" {
		sc.editTask(t).ApiUrls = []string{op.APIURL}
	}
	rec := t.rec
	sc.emit(&record.Event{Type: "secret.read", Job: rec.Job, Task: rec.Id, Run: rec.Run, Deploy: rec.Deploy,
		Instance: rec.Instance, Attempt: rec.Attempt,
		Agent: rec.Agent, Host: rec.Host, State: record.StateName(rec.State),
		Message: truncateAudit(strings.Join(texts, ", ")),
		Actor:   "task " + rec.Id,
		Audit:   &record.Audit{Operation: "read-secrets", From: op.From, After: encodeJSON(after)}})
	return Result{Job: rec.Job, Task: rec.Id, Changed: true}, nil
}

// fields returns the fields of a secret for the audit log, nil if there is none.
func (sc *secrets) fields(name string) []auditField {
	rec := sc.find(name)
	if len(rec.GetVersions()) == 0 {
		return nil
	}
	newest := rec.Versions[len(rec.Versions)-1]
	fields := []auditField{{"version", int64(newest.Number)}, {"fields", truncateAudit(fieldNames(newest))}}
	if newest.Restores != 0 {
		fields = append(fields, auditField{"restores", int64(newest.Restores)})
	}
	return fields
}

// keyForSecrets returns the key with which a task's executor requests secrets from schedulers, "" if the task needs
// none.
func (s *state) keyForSecrets(t *task) string {
	find := SecretFinder(s.findSecret)
	if spec := t.class.spec; !spec.HasCredentials() && !spec.UsesBuckets() && len(find.Logins(spec)) == 0 {
		return ""
	}
	return TaskKey(s.cluster, t.rec.Id)
}
