package volume

import (
	"fmt"
	"log"

	"github.com/perigee-sched/perigee/api"
)

// openingFormat is the line in openedFile: the digest of a spec, and the number of its deploy.
const openingFormat = "%s %d"

// UnknownOpening returns the last opening of a locked volume, if the task must not follow it. A volume of an earlier
// release has none.
func (v *Volume) UnknownOpening() (last api.VolumeOpening, ok bool) {
	line, err := v.readLine(openedFile)
	if err != nil || v.Opening.Digest == "" {
		return last, false
	}
	if _, err := fmt.Sscanf(line, openingFormat, &last.Digest, &last.Deploy); err != nil {
		log.Printf("volume %s: ignoring %s: %v", v.Name, openedFile, err)
		return last, false
	}
	return last, !v.Known.Allows(v.Opening.Digest, last)
}

// RecordOpening records the task's spec durably. Call it before the task's first process starts.
func (v *Volume) RecordOpening() error {
	if v.Opening.Digest == "" {
		return nil
	}
	return v.updateLine(openedFile, fmt.Sprintf(openingFormat, v.Opening.Digest, v.Opening.Deploy))
}
