"""Writes the data of the guide to corpora into the current directory. Usage: corpus.py documents|languages|embeddings

Needs: apt install wordnet-base libc-l10n
The embeddings also need: pip install pyarrow scikit-learn
"""

import gettext
import gzip
import json
import random
import sys
from pathlib import Path

# run.sh unpacks WordNet into build/ if it is not installed.
WORDNET_ROOTS = Path("/"), Path(__file__).resolve().parents[2] / "build/wordnet"
BIOLOGY_TOPICS = "05", "08", "20"  # animals, the body and plants; see lexnames(5WN)
LANGUAGES = "bg", "ca", "cs", "da", "de", "es", "fr", "it", "nl", "pl", "ru", "sv"
LABELLED_DOCUMENTS = 20_000
CORPUS_FILES = 4


def write_json_lines(name, rows):
    with gzip.open(name, "wt", encoding="utf-8") as file:
        file.writelines(json.dumps(row, ensure_ascii=False) + "\n" for row in rows)
    print(f"{name}: {len(rows)} rows")


def read_documents():
    """Return WordNet's definitions of nouns, shuffled. Those about biology have the quality "keep"."""
    path = next(filter(Path.exists, (root / "usr/share/wordnet/data.noun" for root in WORDNET_ROOTS)), None)
    if path is None:
        sys.exit("WordNet is missing; install the package wordnet-base")

    documents = []
    for line in path.read_text().splitlines():
        if not line.startswith(" "):  # The indented lines hold the licence.
            offset, topic, _, _, word, *_ = line.split()
            meta = {"url": f"wordnet:{word}", "shelf": topic, "quality": "keep" if topic in BIOLOGY_TOPICS else "drop"}
            documents.append({"id": offset, "text": line.partition(" | ")[2].strip(), "meta": meta})
    random.Random(1).shuffle(documents)
    return documents


def write_documents():
    documents = read_documents()
    write_json_lines("labelled.jsonl.gz", documents[:LABELLED_DOCUMENTS])

    unlabelled = [document | {"meta": {"url": document["meta"]["url"]}} for document in documents[LABELLED_DOCUMENTS:]]
    Path("corpus").mkdir(exist_ok=True)
    for part in range(CORPUS_FILES):
        write_json_lines(f"corpus/part-{part}.jsonl.gz", unlabelled[part::CORPUS_FILES])


def write_languages():
    rows = []
    for language in LANGUAGES:
        catalog = gettext.translation("libc", "/usr/share/locale", [language])._catalog
        texts = {text for source, text in catalog.items() if source and text != source}
        rows += [{"text": text, "language": language} for text in sorted(texts)]
    write_json_lines("messages.jsonl.gz", rows)


def write_embeddings():
    """Embed the labelled documents by latent semantic analysis, which needs no downloaded model."""
    import pyarrow as pa
    import pyarrow.parquet as pq
    from sklearn.decomposition import TruncatedSVD
    from sklearn.feature_extraction.text import TfidfVectorizer
    from sklearn.preprocessing import normalize

    table = pa.Table.from_pylist(read_documents()[:LABELLED_DOCUMENTS])
    word_weights = TfidfVectorizer(stop_words="english").fit_transform(table["text"].to_pylist())
    embeddings = normalize(TruncatedSVD(64, random_state=1).fit_transform(word_weights)).astype("float32")
    pq.write_table(table.append_column("embedding", pa.array(list(embeddings))), "embedded.parquet")
    print(f"embedded.parquet: {len(table)} rows")


WRITERS = {"documents": write_documents, "languages": write_languages, "embeddings": write_embeddings}
if len(sys.argv) != 2 or sys.argv[1] not in WRITERS:
    sys.exit(__doc__)
WRITERS[sys.argv[1]]()
