"""One tick of TestWeek's Python job."""

import os
import subprocess

import lockd

client = lockd.Client()


@client.job("python", schedule=os.environ["SCHEDULE"], tz="UTC", window=int(os.environ["WINDOW_SECONDS"]))
def work():
    token = str(lockd.job_grant().token)
    subprocess.run(["./job.sh", "python"], env={**os.environ, "LOCKD_TOKEN": token}, check=True)


work()
