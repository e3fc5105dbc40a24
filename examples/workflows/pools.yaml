# At most two tasks write to the warehouse at a time, across all runs and workflows of the data team.
pool: data/warehouse
slots: 2
stages: [devel]
