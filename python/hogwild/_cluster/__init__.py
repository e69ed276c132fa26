"""Trains one model on data that an engine, Dask or Spark, holds on several machines.

The engine runs one ordinary task for each *shard*, which is the group of partitions on one worker. The task starts a
``hogwild node --shard`` on its rows, and the nodes train together over their own encrypted connections. The process
that called ``fit`` is the *driver*. It runs no node, and only coordinates the tasks::

    task                              driver
    Summary      ------------------>  the classes, and a sample of the rows
                 <------------------  Prepare: the plan, with the kinds of columns and the options
    Ready        ------------------>  the rows are in a file
                 <------------------  Start: the addresses of the other nodes
    Listening, Training, Exited  -->
                 <------------------  SendModel
    Model        ------------------>
                 <------------------  Close

If a worker dies, the other nodes pause, and the engine repeats its task. The new task joins the run. If the run has
given up by then, or refuses the new task's rows, all tasks train again from the files that they still have. A barrier
stage was rejected, because the engine would then restart all tasks, and compute all data again, after each failure.

=============  ====================================================================
messages       the messages, and the links that an engine provides to carry them
coordinator    the driver's decisions, without I/O
driver         the driver's loop, which ends with a fitted estimator
summary, plan  what the driver learns of each shard, and what it derives from that
task, node     the task's loop, and its subprocess
dispatch       sends the estimators' methods to dask_engine
dask_engine    tasks, links and predictions on Dask
spark_engine   tasks and predictions on Spark; socket_link has its links
=============  ====================================================================
"""
