R"~(
=== new: /v1/status?format=json
{"node":{"id":"","name":"","version":"","state":"starting","waiting_for":null,"wait_reason":null,"join_error":null,"uptime_seconds":0,"gossip":"","http":"","loaded_ratio":null,"progress":null},"cluster":{"name":"","mode":"","members":{"alive":0,"suspect":0,"dead":0,"left":0},"coordinator":null,"unreachable":[]},"run":{"id":null,"task":null,"loss":null,"link":null,"lambda":null,"features":null,"rows":null,"seed":null,"rows_missing":null,"resumed_from":null,"resumed_updates":null,"started_at":null,"has_test_data":null},"training":{"epoch":null,"updates_total":null,"node_updates_total":null,"updates_per_second":null,"nonzeros_per_second":null,"train_loss":null,"test_loss":null,"test_accuracy":null,"majority_accuracy":null,"test_rmse":null,"test_r2":null,"best_test_loss":null,"round":null,"eta_seconds":null,"stop_reason":null,"sampling":null,"waiting_ratio":null,"refinement":null},"replica":{"state_digest":null,"pending_updates":null,"lag":null,"published_seq":null},"network":{"sent_bytes_total":0,"received_bytes_total":0,"datagrams_lost_total":0,"datagrams_repaired_total":0,"datagrams_rejected_total":0},"rounds":null,"checkpoint":null,"result":null,"summary":[]}

=== new: /v1/members?format=json
{"members":[],"digest":null,"refused_by":[]}

=== new: /v1/members?format=text
name  state  for  note  rtt_ms  gossip  http  id

0 members: 0 alive, 0 suspect, 0 dead, 0 left

=== new: /v1/training/history?format=json
{"points":[]}

=== new: /v1/training/history?format=text
t_seconds  updates  train_loss  test_loss  test_accuracy  epoch  test_rmse  test_r2  nonzeros_per_second  train_accuracy  exact_passes

=== new: /v1/model?format=json
{"state_digest":null,"updates":null,"features":null,"nonzero_weights":null,"norm":null,"file":null,"digest":null,"rows":null,"loaded_at":null,"reload_error":null,"task":null,"loss":null,"link":null,"classes":[],"positive_class":null,"has_probabilities":false,"threshold":null,"input_format":null,"label_column":null,"columns":[]}

=== new: /v1/model?format=text
state_digest       -
updates            -
features           -
nonzero_weights    -
norm               -
file               -
digest             -
rows               -
loaded_at          -
reload_error       -
task               -
loss               -
link               -
classes            -
positive_class     -
has_probabilities  false
threshold          -
input_format       -
label_column       -
columns            -

=== new: /v1/logs?format=json
{"lines":[]}

=== new: /v1/logs?format=text

=== new: /v1/report?format=json
{"complete":false,"directory":null,"files":[],"effects":[],"upload":null,"uploader":null,"details":[]}

=== new: /v1/report?format=text
name  bytes  link  error

=== new: /v1/config?format=json
{"settings":{},"sources":{}}

=== new: /v1/config?format=text
name  value  source

=== new: csv
t_seconds,updates,train_loss,test_loss,test_accuracy,test_rmse,test_r2,exact_passes

=== new: on a terminal
node      starting, up 0.0 s, http://, hogwild 
cluster   0 alive
run       none yet

=== sync: /v1/status?format=json
{"node":{"id":"1f","name":"a","version":"0.1.0","state":"training","waiting_for":"rain","wait_reason":"join","join_error":"h:3: down","uptime_seconds":12.5,"gossip":"h:1","http":"h:2","loaded_ratio":null,"progress":null},"cluster":{"name":"hogwild","mode":"sync","members":{"alive":4,"suspect":1,"dead":2,"left":3},"coordinator":{"id":"2f","name":"b","term":7,"since":"1970-01-01T00:00:00.000Z","reason":"won term 7"},"unreachable":[]},"run":{"id":"r1","task":"classification","loss":"hinge","link":"identity","lambda":0.0001,"features":47236,"rows":200000,"seed":"18446744073709551615","rows_missing":3000,"resumed_from":"r0","resumed_updates":7,"started_at":"1970-01-01T00:00:00.000Z","has_test_data":true},"training":{"epoch":1.5,"updates_total":300000,"node_updates_total":75000,"updates_per_second":1000000,"nonzeros_per_second":75000000,"train_loss":0.31,"test_loss":0.22,"test_accuracy":0.94,"majority_accuracy":0.52,"test_rmse":12.5,"test_r2":0.75,"best_test_loss":0.21,"round":3,"eta_seconds":8.5,"stop_reason":"epochs","sampling":{"epochs":2,"blocks":782,"missed_blocks":3,"repeated_blocks":4},"waiting_ratio":0.25,"refinement":null},"replica":{"state_digest":"d16e57","pending_updates":100,"lag":2,"published_seq":55},"network":{"sent_bytes_total":1,"received_bytes_total":2,"datagrams_lost_total":3,"datagrams_repaired_total":4,"datagrams_rejected_total":5},"rounds":{"members":4,"member":true,"contributors":3,"round_seconds":0.02,"elections_total":5,"stragglers_total":6,"waiting":"coordinator"},"checkpoint":{"updates":300000,"age_seconds":1.5,"bytes":446136,"write_seconds":0.002,"written_total":3,"failed_total":1},"result":{"test_accuracy":null,"test_rmse":null,"test_loss":null,"train_accuracy":null,"train_rmse":null,"train_loss":null,"objective":0.25,"digest":"d1","nonzero_weights":null,"outcome":"incomplete","outcome_reason":"rows_missing","stop_reason":null,"advice":null,"diverged":false,"updates":null,"epochs":null,"exact_passes":0,"convergence":null,"far_from_optimum":false,"optimality_gap":null,"score_factor":null,"reading_seconds":null,"sgd_seconds":null,"exact_seconds":null,"elapsed_seconds":null,"state_digest":null,"sampling":null,"nodes":0,"lost":["d","e"],"may_differ":true,"rows_missing":0,"shards":[{"fingerprint":"00000000000000a1","node":"a","rows":600,"epochs":5,"absent":false},{"fingerprint":"00000000000000b2","node":null,"rows":400,"epochs":0.5,"absent":true}],"metrics":{"rows":4,"weight":4,"rmse":12.5}},"summary":[{"label":"RMSE","text":"12.5 on 4 test rows"},{"label":"outcome","text":"incomplete"}]}

=== sync: /v1/status?format=text
node.id                            1f
node.name                          a
node.version                       0.1.0
node.state                         training
node.waiting_for                   rain
node.wait_reason                   join
node.join_error                    h:3: down
node.uptime_seconds                12.5
node.gossip                        h:1
node.http                          h:2
node.loaded_ratio                  -
node.progress                      -
cluster.name                       hogwild
cluster.mode                       sync
cluster.members.alive              4
cluster.members.suspect            1
cluster.members.dead               2
cluster.members.left               3
cluster.coordinator.id             2f
cluster.coordinator.name           b
cluster.coordinator.term           7
cluster.coordinator.since          1970-01-01T00:00:00.000Z
cluster.coordinator.reason         won term 7
cluster.unreachable                -
run.id                             r1
run.task                           classification
run.loss                           hinge
run.link                           identity
run.lambda                         0.0001
run.features                       47236
run.rows                           200000
run.seed                           18446744073709551615
run.rows_missing                   3000
run.resumed_from                   r0
run.resumed_updates                7
run.started_at                     1970-01-01T00:00:00.000Z
run.has_test_data                  true
training.epoch                     1.5
training.updates_total             300000
training.node_updates_total        75000
training.updates_per_second        1000000
training.nonzeros_per_second       75000000
training.train_loss                0.31
training.test_loss                 0.22
training.test_accuracy             0.94
training.majority_accuracy         0.52
training.test_rmse                 12.5
training.test_r2                   0.75
training.best_test_loss            0.21
training.round                     3
training.eta_seconds               8.5
training.stop_reason               epochs
training.sampling.epochs           2
training.sampling.blocks           782
training.sampling.missed_blocks    3
training.sampling.repeated_blocks  4
training.waiting_ratio             0.25
training.refinement                -
replica.state_digest               d16e57
replica.pending_updates            100
replica.lag                        2
replica.published_seq              55
network.sent_bytes_total           1
network.received_bytes_total       2
network.datagrams_lost_total       3
network.datagrams_repaired_total   4
network.datagrams_rejected_total   5
rounds.members                     4
rounds.member                      true
rounds.contributors                3
rounds.round_seconds               0.02
rounds.elections_total             5
rounds.stragglers_total            6
rounds.waiting                     coordinator
checkpoint.updates                 300000
checkpoint.age_seconds             1.5
checkpoint.bytes                   446136
checkpoint.write_seconds           0.002
checkpoint.written_total           3
checkpoint.failed_total            1
result.test_accuracy               -
result.test_rmse                   -
result.test_loss                   -
result.train_accuracy              -
result.train_rmse                  -
result.train_loss                  -
result.objective                   0.25
result.digest                      d1
result.nonzero_weights             -
result.outcome                     incomplete
result.outcome_reason              rows_missing
result.stop_reason                 -
result.advice                      -
result.diverged                    false
result.updates                     -
result.epochs                      -
result.exact_passes                0
result.convergence                 -
result.far_from_optimum            false
result.optimality_gap              -
result.score_factor                -
result.reading_seconds             -
result.sgd_seconds                 -
result.exact_seconds               -
result.elapsed_seconds             -
result.state_digest                -
result.sampling                    -
result.nodes                       0
result.lost                        d,e
result.may_differ                  true
result.rows_missing                0
result.shards                      fingerprint=00000000000000a1,node=a,rows=600,epochs=5,absent=false
result.shards                      fingerprint=00000000000000b2,node=,rows=400,epochs=0.5,absent=true
result.metrics.rows                4
result.metrics.weight              4
result.metrics.rmse                12.5
summary                            label=RMSE,text=12.5 on 4 test rows
summary                            label=outcome,text=incomplete

=== sync: /v1/members?format=json
{"members":[{"id":"0123456789abcdef","name":"a","state":"suspect","gossip":"h:1","http":"h:2","incarnation":3,"rtt_seconds":0.25,"since":"2026-11-23T04:13:07.005Z","self":true,"version":"0.1.0","keys":["09ab","ffff"],"suspected_by":["b","c"],"reason":"no ack","roles":["coordinator"],"change":"suspect","updates_per_second":2.5,"exit_code":null,"failure":null},{"id":"2f","name":"b","state":"alive","gossip":"g:1","http":null,"incarnation":0,"rtt_seconds":null,"since":null,"self":false,"version":null,"keys":[],"suspected_by":[],"reason":null,"roles":[],"change":null,"updates_per_second":null,"exit_code":null,"failure":null},{"id":"3f","name":"c","state":"left","gossip":"g:3","http":null,"incarnation":0,"rtt_seconds":null,"since":null,"self":false,"version":null,"keys":[],"suspected_by":[],"reason":null,"roles":[],"change":null,"updates_per_second":null,"exit_code":3,"failure":"a.svm:7: invalid data"}],"digest":"d1","refused_by":[{"gossip":"h:9","reason":"other_key","detail":"it has another key","last":"1970-01-01T00:00:00.000Z"}]}

=== sync: /v1/members?format=text
name  state    for    note              rtt_ms  gossip  http  version  keys       id
a     suspect  1h00m  suspected by b,c     250  h:1     :2    0.1.0    09ab,ffff  01234567
b     alive    -                             -  g:1     -     -        -          2f
c     left     -      exit code 3            -  g:3     -     -        -          3f

3 members: 1 alive, 1 suspect, 0 dead, 1 left
coordinator: a

c failed: a.svm:7: invalid data

These nodes refuse messages from this one:
gossip  reason     detail              last
h:9     other_key  it has another key  1970-01-01T00:00:00.000Z

=== sync: /v1/training/history?format=json
{"points":[{"t_seconds":0.5,"updates":1000,"train_loss":0.5,"test_loss":0.25,"test_accuracy":0.875,"epoch":0.5,"test_rmse":null,"test_r2":null,"nonzeros_per_second":null,"train_accuracy":null,"exact_passes":0},{"t_seconds":1,"updates":2000,"train_loss":null,"test_loss":null,"test_accuracy":1,"epoch":null,"test_rmse":null,"test_r2":null,"nonzeros_per_second":null,"train_accuracy":null,"exact_passes":0}]}

=== sync: /v1/training/history?format=text
t_seconds  updates  train_loss  test_loss  test_accuracy  epoch  test_rmse  test_r2  nonzeros_per_second  train_accuracy  exact_passes
      0.5     1000         0.5       0.25          0.875    0.5          -        -                    -               -             0
        1     2000           -          -              1      -          -        -                    -               -             0

=== sync: /v1/model?format=json
{"state_digest":"d1","updates":10,"features":20,"nonzero_weights":15,"norm":1.25,"file":null,"digest":null,"rows":null,"loaded_at":null,"reload_error":null,"task":"classification","loss":null,"link":"logit","classes":["no","yes"],"positive_class":null,"has_probabilities":false,"threshold":null,"input_format":"csv","label_column":null,"columns":[{"name":"age","kind":"numeric","example":"","categories":[]},{"name":"city","kind":"categorical","example":"","categories":[]}]}

=== sync: /v1/model?format=text
state_digest       d1
updates            10
features           20
nonzero_weights    15
norm               1.25
file               -
digest             -
rows               -
loaded_at          -
reload_error       -
task               classification
loss               -
link               logit
classes            no,yes
positive_class     -
has_probabilities  false
threshold          -
input_format       csv
label_column       -
columns            name=age,kind=numeric,example=,categories=
columns            name=city,kind=categorical,example=,categories=

=== sync: /v1/logs?format=json
{"lines":[{"sequence":7,"time":"1970-01-01T00:00:00.000Z","level":"debug","verbosity":2,"text":"event=member_joined name=b"},{"sequence":8,"time":"1970-01-01T00:00:00.000Z","level":"info","verbosity":0,"text":"end"}]}

=== sync: /v1/logs?format=text
event=member_joined name=b
end

=== sync: /v1/report?format=json
{"complete":true,"directory":"out","files":[{"name":"report.json","bytes":5,"link":"http://x/y","error":null},{"name":"all_logs.txt","bytes":6,"link":null,"error":"refused"}],"effects":[{"name":"town=Ulm","label":"yes","effect":0.5}],"upload":null,"uploader":null,"details":[]}

=== sync: /v1/report?format=text
name          bytes  link        error
report.json       5  http://x/y  -
all_logs.txt      6  -           refused

=== sync: /v1/config?format=json
{"settings":{"lambda":0.0001,"threads":2,"join":["a:1","b:2"],"bias":false,"test":null,"loss":"hinge"},"sources":{"lambda":"flag","threads":"default","join":"environment","bias":"default","test":"default","loss":"cluster"}}

=== sync: /v1/config?format=text
name     value    source
lambda   0.0001   flag
threads  2        default
join     a:1,b:2  environment
bias     false    default
test     -        default
loss     hinge    cluster

=== sync: csv
t_seconds,updates,train_loss,test_loss,test_accuracy,test_rmse,test_r2,exact_passes
0.5,1000,0.5,0.25,0.875,,,0
1,2000,,,1,,,0

=== sync: on a terminal
node      a, training, up 13 s, http://h:2, hogwild 0.1.0
waiting   for rain
cluster   hogwild, sync, 4 alive, 1 suspect, 2 dead, 3 left, coordinator b
rounds    3 contributors, 20.0 ms each, waiting: coordinator
RMSE      12.5 on 4 test rows
outcome   incomplete
node      a, training, up 13 s, http://h:2, hogwild 0.1.0
waiting   for rain
cluster   hogwild, sync, 4 alive, 1 suspect, 2 dead, 3 left, coordinator b
rounds    3 contributors, 20.0 ms each, waiting: coordinator
run       hinge, lambda 0.0001, 200000 rows, 47236 features,
          seed 18446744073709551615
progress  epoch 1.50, round 3, 300000 updates (75000 here), 8.5 s of SGD left,
          SGD has ended (epochs)
loss      train 0.31000, test 0.22000, best 0.21000, RMSE 12.5
limit     25.00 % of the time workers wait for the network,
          so more nodes will not help
network   1 B sent, 2 B received, 3 lost, 4 repaired, 5 rejected
missing   3000 rows of shards whose nodes are gone
saved     300000 updates, 1.5 s ago, 1 failed

=== odd: /v1/status?format=json
{"node":{"id":"\u001b[2J\"\\\n\t�\u009bé","name":"\u001b[2J\"\\\n\t�\u009bé","version":"\u001b[2J\"\\\n\t�\u009bé","state":"failed","waiting_for":"\u001b[2J\"\\\n\t�\u009bé","wait_reason":null,"join_error":null,"uptime_seconds":1e+300,"gossip":"\u001b[2J\"\\\n\t�\u009bé","http":"\u001b[2J\"\\\n\t�\u009bé","loaded_ratio":null,"progress":null},"cluster":{"name":"\u001b[2J\"\\\n\t�\u009bé","mode":"","members":{"alive":0,"suspect":0,"dead":0,"left":0},"coordinator":null,"unreachable":[]},"run":{"id":"\u001b[2J\"\\\n\t�\u009bé","task":null,"loss":null,"link":null,"lambda":1e-09,"features":null,"rows":18446744073709551615,"seed":null,"rows_missing":null,"resumed_from":null,"resumed_updates":null,"started_at":null,"has_test_data":null},"training":{"epoch":1e+15,"updates_total":null,"node_updates_total":null,"updates_per_second":123456.789,"nonzeros_per_second":null,"train_loss":null,"test_loss":null,"test_accuracy":null,"majority_accuracy":null,"test_rmse":null,"test_r2":null,"best_test_loss":null,"round":null,"eta_seconds":1000000,"stop_reason":null,"sampling":null,"waiting_ratio":null,"refinement":null},"replica":{"state_digest":null,"pending_updates":null,"lag":null,"published_seq":null},"network":{"sent_bytes_total":0,"received_bytes_total":0,"datagrams_lost_total":0,"datagrams_repaired_total":0,"datagrams_rejected_total":0},"rounds":null,"checkpoint":null,"result":null,"summary":[]}

=== odd: /v1/status?format=text
node.id                           ?[2J"\??�?é
node.name                         ?[2J"\??�?é
node.version                      ?[2J"\??�?é
node.state                        failed
node.waiting_for                  ?[2J"\??�?é
node.wait_reason                  -
node.join_error                   -
node.uptime_seconds               1e+300
node.gossip                       ?[2J"\??�?é
node.http                         ?[2J"\??�?é
node.loaded_ratio                 -
node.progress                     -
cluster.name                      ?[2J"\??�?é
cluster.mode                      -
cluster.members.alive             0
cluster.members.suspect           0
cluster.members.dead              0
cluster.members.left              0
cluster.coordinator               -
cluster.unreachable               -
run.id                            ?[2J"\??�?é
run.task                          -
run.loss                          -
run.link                          -
run.lambda                        1e-09
run.features                      -
run.rows                          18446744073709551615
run.seed                          -
run.rows_missing                  -
run.resumed_from                  -
run.resumed_updates               -
run.started_at                    -
run.has_test_data                 -
training.epoch                    1e+15
training.updates_total            -
training.node_updates_total       -
training.updates_per_second       123457
training.nonzeros_per_second      -
training.train_loss               -
training.test_loss                -
training.test_accuracy            -
training.majority_accuracy        -
training.test_rmse                -
training.test_r2                  -
training.best_test_loss           -
training.round                    -
training.eta_seconds              1000000
training.stop_reason              -
training.sampling                 -
training.waiting_ratio            -
training.refinement               -
replica.state_digest              -
replica.pending_updates           -
replica.lag                       -
replica.published_seq             -
network.sent_bytes_total          0
network.received_bytes_total      0
network.datagrams_lost_total      0
network.datagrams_repaired_total  0
network.datagrams_rejected_total  0
rounds                            -
checkpoint                        -
result                            -
summary                           -

=== odd: /v1/members?format=json
{"members":[{"id":"\u001b[2J\"\\\n\t�\u009bé","name":"\u001b[2J\"\\\n\t�\u009bé","state":"dead","gossip":"\u001b[2J\"\\\n\t�\u009bé","http":"\u001b[2J\"\\\n\t�\u009bé","incarnation":18446744073709551615,"rtt_seconds":1e-07,"since":"1969-12-31T23:59:59.999Z","self":false,"version":null,"keys":[],"suspected_by":[],"reason":null,"roles":[],"change":null,"updates_per_second":null,"exit_code":null,"failure":null}],"digest":"\u001b[2J\"\\\n\t�\u009bé","refused_by":[]}

=== odd: /v1/members?format=text
name         state  for  note  rtt_ms  gossip       http         id
?[2J"\??�?é  dead     -         0.000  ?[2J"\??�?é  ?[2J"\??�?é  ?[2J"\??

1 member: 0 alive, 0 suspect, 1 dead, 0 left

=== odd: /v1/training/history?format=json
{"points":[{"t_seconds":1234567.5,"updates":18446744073709551615,"train_loss":1e-300,"test_loss":null,"test_accuracy":-0,"epoch":1,"test_rmse":null,"test_r2":null,"nonzeros_per_second":null,"train_accuracy":null,"exact_passes":0}]}

=== odd: /v1/training/history?format=text
t_seconds               updates  train_loss  test_loss  test_accuracy  epoch  test_rmse  test_r2  nonzeros_per_second  train_accuracy  exact_passes
  1234568  18446744073709551615      1e-300          -              0      1          -        -                    -               -             0

=== odd: /v1/model?format=json
{"state_digest":null,"updates":null,"features":null,"nonzero_weights":null,"norm":100000.5,"file":null,"digest":null,"rows":null,"loaded_at":null,"reload_error":null,"task":null,"loss":null,"link":null,"classes":[],"positive_class":null,"has_probabilities":false,"threshold":null,"input_format":null,"label_column":null,"columns":[]}

=== odd: /v1/model?format=text
state_digest       -
updates            -
features           -
nonzero_weights    -
norm               100000
file               -
digest             -
rows               -
loaded_at          -
reload_error       -
task               -
loss               -
link               -
classes            -
positive_class     -
has_probabilities  false
threshold          -
input_format       -
label_column       -
columns            -

=== odd: /v1/logs?format=json
{"lines":[{"sequence":18446744073709551615,"time":"1970-01-01T00:00:00.000Z","level":"debug","verbosity":3,"text":"\u001b[2J\"\\\n\t�\u009bé"}]}

=== odd: /v1/logs?format=text
?[2J"\??�?é

=== odd: /v1/report?format=json
{"complete":false,"directory":"\u001b[2J\"\\\n\t�\u009bé","files":[{"name":"\u001b[2J\"\\\n\t�\u009bé","bytes":18446744073709551615,"link":"\u001b[2J\"\\\n\t�\u009bé","error":"\u001b[2J\"\\\n\t�\u009bé"}],"effects":[],"upload":null,"uploader":null,"details":[]}

=== odd: /v1/report?format=text
name                        bytes  link         error
?[2J"\??�?é  18446744073709551615  ?[2J"\??�?é  ?[2J"\??�?é

=== odd: /v1/config?format=json
{"settings":{"reason":"\u001b[2J\"\\\n\t�\u009bé","rate":2},"sources":{"reason":"\u001b[2J\"\\\n\t�\u009bé","rate":"file"}}

=== odd: /v1/config?format=text
name    value        source
reason  ?[2J"\??�?é  ?[2J"\??�?é
rate    2            file

=== odd: csv
t_seconds,updates,train_loss,test_loss,test_accuracy,test_rmse,test_r2,exact_passes
1234567.5,18446744073709551615,1e-300,null,-0,,,0

=== odd: on a terminal
node      ?[2J"\??�?é, failed, up -, http://?[2J"\??�?é,
          hogwild ?[2J"\??�?é
waiting   for ?[2J"\??�?é
cluster   ?[2J"\??�?é, 0 alive
run       -, lambda 1e-09, 18446744073709551615 rows, - features, seed -
progress  epoch 1000000000000000, - updates (- here), 123 k rows/s,
          11 d 13 h of SGD left
loss      train -, test -, best -, accuracy -
network   0 B sent, 0 B received, 0 lost, 0 repaired, 0 rejected
)~"
