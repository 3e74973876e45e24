import pandas as pd
from sklearn.feature_extraction.text import TfidfVectorizer
from sklearn.metrics import log_loss
from sklearn.model_selection import train_test_split
from sklearn.naive_bayes import MultinomialNB
from sklearn.pipeline import make_pipeline

news = pd.read_csv("headlines.csv")
X_train, X_test, y_train, y_test = train_test_split(news["headline"], news["country"], test_size=0.3, random_state=42)

pipe = make_pipeline(TfidfVectorizer(stop_words="english"), MultinomialNB())
pipe.fit(X_train, y_train)
pred = pipe.predict_proba(X_test)
print("log loss:", log_loss(y_test, pred))
