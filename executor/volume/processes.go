package volume

import (
	"fmt"
	"hash/fnv"
	"os"

	"github.com/perigee-sched/perigee/executor/process"
)

// processesFormat is the line in processesFile: the mark of the last task's processes, and their user's ID.
const processesFormat = "%d %d"

// Mark returns a mark for the processes of the volume's tasks.
func (v *Volume) Mark() process.Mark {
	h := fnv.New32a()
	h.Write([]byte(v.ID))
	return process.NewMark(h.Sum32())
}

// RecordProcesses records how the next task recognizes the processes of this one. A task with several volumes has only
// one mark.
func (v *Volume) RecordProcesses(mark process.Mark, user process.User) error {
	if os.Getuid() != 0 {
		user = process.CurrentUser()
	}
	return v.updateLine(processesFile, fmt.Sprintf(processesFormat, mark, user.UID))
}

// EarlierProcesses returns the remaining processes of the last task, whether or not they hold the lock.
func (v *Volume) EarlierProcesses() []process.Marked {
	var mark process.Mark
	var uid uint32
	line, _ := v.readLine(processesFile) // a volume of an earlier release has only the lock
	if _, err := fmt.Sscanf(line, processesFormat, &mark, &uid); err != nil {
		return nil
	}
	return mark.Find(uid)
}
